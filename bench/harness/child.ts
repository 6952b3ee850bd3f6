import { startProcess } from "../../tests/support/processes.ts";
import type { Figures } from "./benchmark.ts";

/** Runs a script in a new process of this runtime, and returns the figures on its last line. */
export async function figuresOfChild(script: URL, args: string[]): Promise<Figures> {
  await using child = startProcess(script, { args });
  const { code } = await child.exited;
  if (code !== 0) throw new Error(`${script} ended with ${code}: ${child.stderr.join("\n")}`);
  return JSON.parse(child.stdout.at(-1)!);
}
