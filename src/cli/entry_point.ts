/**
 * Tells whether the program is the `owed` command itself. `import.meta.main` alone cannot: esbuild and Rolldown leave
 * it as it is, so it is also true in the bundle of an application that imports `relay`.
 * @module
 */
import type { main } from "./main.ts";

/** False if a bundler has dropped `relay` as unused. */
let isRelayKept = false;
let isCalled = false;

/** Wraps the command for `relay`. Mark the call as pure, so that a bundler drops it together with an unused `relay`. */
export function trackUse(command: typeof main): typeof main {
  isRelayKept = true;
  return (args, builtIn) => {
    isCalled = true;
    return command(args, builtIn);
  };
}

/**
 * Whether relay.ts must start the command, because no other code will.
 *
 * @param mainUrl the program's main module, which is relay.ts or a bundle that holds it
 */
export async function isStandardCommand(mainUrl: string, args: readonly string[]): Promise<boolean> {
  // The modules of a bundle share one URL, so without that `import.meta.main` can be trusted. The exception is Bun's
  // CommonJS output, as for `--bytecode`, which keeps each source file's URL. But Bun also resolves `import.meta.main`.
  if (import.meta.url !== mainUrl) return true;
  // Nothing can call `relay`: either relay.ts was imported only in order to run, or a server left its import unused.
  // Arguments tell them apart. Without any, the command would run the example shop, which a bundle lacks.
  if (!isRelayKept) return args.length > 0;
  // Import before any other await: under Deno, a later import would not wait for the module's top-level awaits.
  return await exportsRelay(mainUrl) && !isCalled;
}

/** A bundle has the exports of its entry point. The import settles once the module has run, top-level awaits included. */
async function exportsRelay(url: string): Promise<boolean> {
  try {
    return "relay" in await import(url);
  } catch (error) {
    // Node cannot import a program that it read from standard input, and then `import.meta.main` is all that is known.
    // Any other error means that the module threw.
    return (error as { url?: unknown } | null | undefined)?.url === url;
  }
}
