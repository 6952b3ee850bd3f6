/**
 * Compiles into dist/ for an install from a Git URL or `npm pack`: Node and Deno refuse TypeScript in node_modules.
 * @module
 */
import process from "node:process";
import { compile, root } from "./compile.mjs";

process.chdir(root);
compile("dist");
