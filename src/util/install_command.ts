import process from "node:process";

/** What decides the package manager; `process` has both. */
interface Host {
  readonly versions: Readonly<Record<string, string | undefined>>;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** The command that adds an npm package, such as `postgres` or `postgres@4`, to the application. */
export function installCommand(name: string, { versions, env }: Host = process): string {
  if (versions["deno"]) return `deno add npm:${name}`;
  if (versions["bun"]) return `bun add ${name}`;
  // A package manager names itself to the programs that it starts.
  const [manager] = /^(pnpm|yarn|bun)(?=\/)/.exec(env["npm_config_user_agent"] ?? "") ?? [];
  return manager === undefined ? `npm install ${name}` : `${manager} add ${name}`;
}

/** The part of an error's message that says how to get a database driver, which the application supplies. */
export function missingDriverAdvice(name: string): string {
  return `${name} does not load; add it to your application with "${installCommand(name)}"`;
}
