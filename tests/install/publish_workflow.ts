import { root, run } from "./project.ts";

/** The shell scripts of a job in the workflow that publishes a tag, in order. */
export async function publishScripts(job: "jsr" | "npm"): Promise<string[]> {
  const parse = "console.log(JSON.stringify(Bun.YAML.parse(await Bun.file('.github/workflows/publish.yml').text())))";
  const steps: { run?: string }[] = JSON.parse(await run(root, "bun", "--eval", parse)).jobs[job].steps;
  return steps.flatMap((step) => step.run ?? []);
}
