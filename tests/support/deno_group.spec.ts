/**
 * Registers the tests of several files as one module. Given the files themselves, `deno test` would load the library
 * again for each. The name ends in `.spec.ts` because owed recognises a test by the name of the main module.
 * @module
 */
import { pathToFileURL } from "node:url";

for (const file of Deno.args) await import(pathToFileURL(file).href);
