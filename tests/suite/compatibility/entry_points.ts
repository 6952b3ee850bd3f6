import { readFileSync } from "node:fs";

const root = new URL("../../../", import.meta.url);

/** The file behind each entry point in deno.json, by its name there, such as `./postgres`. */
export const entryPoints: Record<string, URL> = Object.fromEntries(
  Object.entries<string>(JSON.parse(readFileSync(new URL("deno.json", root), "utf8")).exports)
    .map(([name, path]) => [name, new URL(path, root)]),
);
