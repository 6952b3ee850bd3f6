import { statSync } from "node:fs";
import module from "node:module";
import process from "node:process";
import { isError } from "../util/realm.ts";

const EXTENSIONS = [".ts", ".js", "/index.ts", "/index.js"];

/** How Node and Deno report a name that is no package, as a path alias is. */
const UNKNOWN_PACKAGE = /^Cannot find package|^Import ".*" not a dependency/;

/** Node's codes for JSX, enums and parameter properties. Decorators are a plain `SyntaxError`. */
const NEEDS_COMPILER = /^ERR_(UNKNOWN_FILE_EXTENSION|UNSUPPORTED_TYPESCRIPT_SYNTAX)$/;

/** How Node reports `import` or `export` in a CommonJS project. */
const PARSED_AS_COMMONJS = /^(Cannot use import statement outside a module|Unexpected token 'export')/;

let isHooked = false;

/** Imports an application's module. Its relative imports may be written as for a bundler or for `tsc`. */
export async function importApp(url: string): Promise<object> {
  // Bun resolves such imports, and Deno's error names --sloppy-imports. The hook stays for lazy receivers.
  if (!isHooked && !process.versions.bun && !process.versions.deno) {
    module.registerHooks?.({
      resolve(specifier, context, next) {
        try {
          return next(specifier, context);
        } catch (error) {
          const found = findSource(specifier, context.parentURL);
          if (found === undefined) throw error;
          return next(found, context);
        }
      },
    });
    isHooked = true;
  }
  return await import(url);
}

/** Completes `./db` to `./db.ts` or `./db/index.ts`, and replaces `./db.js` with `./db.ts`. */
function findSource(specifier: string, parent: string | undefined): string | undefined {
  if (!/^\.\.?(\/|$)/.test(specifier) || !parent?.startsWith("file:")) return undefined;
  const base = specifier.replace(/\/$/, "");
  const isFolder = /(^|\/)\.{0,2}$/.test(specifier);
  return [specifier.replace(/\.([cm]?)js$/, ".$1ts"), ...EXTENSIONS.slice(isFolder ? 2 : 0).map((end) => base + end)]
    .find((candidate) => statSync(new URL(candidate, parent), { throwIfNoEntry: false })?.isFile());
}

/** Says how to load a module that this runtime cannot resolve or parse. Empty for any other error. */
export function importAdvice(error: unknown): string {
  if (!isError(error) || process.versions.bun) return "";
  const isAlias = UNKNOWN_PACKAGE.test(error.message);
  if (process.versions.deno) {
    return isAlias ? '; if it uses a path alias, add that to deno.json, as in "imports": { "@/": "./" }' : "";
  }
  if (PARSED_AS_COMMONJS.test(error.message)) {
    return '; set "type": "module" in package.json, rename your files to .mts, or name the compiled JavaScript';
  }
  const { code } = error as { code?: unknown };
  if (!isAlias && error.name !== "SyntaxError" && !NEEDS_COMPILER.test(String(code))) return "";
  return "; if it needs a compiler, as path aliases, enums and decorators do, name the compiled JavaScript or run " +
    '"npx bun run --bun owed" with the same arguments';
}
