import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { importsOf, type SourceFile, sourceFiles } from "../../support/source_files.ts";

const ROOT = "src/delivery/";
/** The files directly in `src/delivery`: the code that connects the folders. */
const TOP_LEVEL = ".";

/** Lowest first. A file may import only from its own layer and from earlier ones. */
const LAYERS = [
  "pauses",
  "breaker",
  "admission",
  "attempt",
  "breaker control",
  "limits",
  "fetcher",
  "executor",
  "completer",
  "scheduler",
  TOP_LEVEL,
];

/** The policy reads the breaker's state. These files update it from attempts and claims, so they come after both. */
const BREAKER_CONTROL = [`${ROOT}breaker/circuit_breaker.ts`, `${ROOT}breaker/breaker_claims.ts`];

function layerOf(path: string): string {
  if (BREAKER_CONTROL.includes(path)) return "breaker control";
  const parts = path.slice(ROOT.length).split("/");
  return parts.length === 1 ? TOP_LEVEL : parts[0]!;
}

/** Describes each import of the file from a higher layer. */
function upwardImportsOf(file: SourceFile): string[] {
  const level = LAYERS.indexOf(layerOf(file.path));
  return importsOf(file)
    .filter(({ target }) => target?.startsWith(ROOT) && LAYERS.indexOf(layerOf(target)) > level)
    .map(({ target }) => `${file.path} imports ${target}`);
}

describe("imports inside src/delivery", () => {
  const files = sourceFiles("src/delivery");

  it("point only to lower layers, type imports included", () => {
    assert.deepEqual(files.flatMap(upwardImportsOf), []);
  });

  it("have a layer for exactly the folders that exist", () => {
    assert.deepEqual(new Set(files.map(({ path }) => layerOf(path))), new Set(LAYERS));
  });

  it("are rejected when they point to a higher folder or a top-level file", () => {
    const path = "src/delivery/admission/policy.ts";
    const lines = [
      'import { PauseCache } from "../pauses/pause_cache.ts";',
      'import { SlotPool } from "./slot_pool.ts";',
      'import type { AttemptQueue } from "../scheduler/queue.ts";',
      'import { deliveryStateOf } from "../state.ts";',
    ];
    assert.deepEqual(upwardImportsOf({ path, lines, text: lines.join("\n") }), [
      `${path} imports src/delivery/scheduler/queue.ts`,
      `${path} imports src/delivery/state.ts`,
    ]);
  });
});
