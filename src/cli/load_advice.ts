/** Says what to do about an application's module that does not load. */
import process from "node:process";
import { NEED_DECLARATIONS } from "../util/command_line.ts";
import { isError } from "../util/realm.ts";
import { commandNames } from "./command_names.ts";

/** How Node and Deno report a name that is no package, as a path alias is. */
const UNKNOWN_PACKAGE = /^Cannot find package|^Import ".*" not a dependency/;

/** Node's codes for JSX, enums and parameter properties. Decorators are a plain `SyntaxError`. */
const NEEDS_COMPILER = /^ERR_(UNKNOWN_FILE_EXTENSION|UNSUPPORTED_TYPESCRIPT_SYNTAX)$/;

/** How Node reports `import` or `export` in a CommonJS project. */
const PARSED_AS_COMMONJS = /^(Cannot use import statement outside a module|Unexpected token 'export')/;

const RUN_WITH_BUN = 'run "npx bun run --bun owed" with the same arguments';

// Given for every error, because none identifies a framework: `$env` is reported as a missing package,
// `import.meta.env` as a `TypeError` or an unset value, and `server-only` throws a plain `Error`.
const FRAMEWORK_ADVICE = "If the module or its imports use something that only your framework provides, such as " +
  "$env, import.meta.env or server-only, remove that and read process.env, or call runRelay in your server.";

/** A module failed to load. Its advice is printed after its cause, which tells the reader what part applies. */
export class ModuleLoadError extends Error {}

/** The sentences that follow the error: how to make the module load, and what works without it. */
export function loadAdvice(error: unknown): string {
  const commands = commandNames.filter((name) => name !== "completion" && !NEED_DECLARATIONS.includes(name));
  // "Standard", because an entry point with its own `load` always loads the module.
  const withoutModule = "Given DATABASE_URL, and OWED_SCHEMA or OWED_PREFIX if you set a schema or prefix, " +
    `the standard owed command needs no module for: ${commands.join(", ")}.`;
  const manual = 'See "If the module does not load" in docs/reference/cli.md';
  return [runtimeAdvice(error) ?? [], FRAMEWORK_ADVICE, withoutModule, manual].flat().join(" ");
}

/** Says how to load a module that this runtime cannot resolve or parse. Null for any other error. */
function runtimeAdvice(error: unknown): string | null {
  if (!isError(error) || process.versions.bun) return null;
  if (error.message.includes("--sloppy-imports")) {
    return 'That flag is Deno\'s: put it right after "deno run", or add "unstable": ["sloppy-imports"] to deno.json.';
  }
  if (UNKNOWN_PACKAGE.test(error.message)) {
    const remedy = process.versions.deno ? 'add it to deno.json, as in "imports": { "@/": "./" }' : RUN_WITH_BUN;
    return `If that is a tsconfig.json alias for your own files, ${remedy}.`;
  }
  if (process.versions.deno) return null;
  if (PARSED_AS_COMMONJS.test(error.message)) {
    return 'Set "type": "module" in package.json, rename your files to .mts, or name the compiled JavaScript.';
  }
  const { code } = error as { code?: unknown };
  if (error.name !== "SyntaxError" && !NEEDS_COMPILER.test(String(code))) return null;
  return `If it uses JSX, enums or decorators, name the compiled JavaScript or ${RUN_WITH_BUN}.`;
}
