/**
 * Registers the tests of several files as one module. Given the files themselves, `deno test` would load the library
 * again for each.
 * @module
 */
import { pathToFileURL } from "node:url";

for (const file of Deno.args) await import(pathToFileURL(file).href);
