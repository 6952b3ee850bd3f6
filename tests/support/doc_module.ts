import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { examples } from "./doc_examples.ts";
import { root } from "./doc_pages.ts";
import { readText } from "./source_files.ts";

type SavedModule = Disposable & { readonly folder: string; readonly path: string };

/**
 * Saves a page's first TypeScript block, or the first under `heading`, as a module that imports this checkout. Disposal
 * removes its folder.
 */
export function writeExample(page: string, heading = ""): SavedModule {
  return writeModule(examples().find(({ title }) => title.startsWith(`${page}:`) && title.endsWith(heading))!.code);
}

/** Like `writeExample`, for the given code. */
export function writeModule(code: string): SavedModule {
  const { exports } = JSON.parse(readText("deno.json"));
  const folder = mkdtempSync(join(root, "tests/.examples-"));
  const path = join(folder, "example.ts");
  writeFileSync(
    path,
    code.replace(/"@owed\/outbox([^"]*)"/g, (_, entry) => `"${join("../..", exports[`.${entry}`])}"`),
  );
  return { folder, path, [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
}
