/**
 * Tests that a bundle runs one `owed` command, or none, as its entry point would without a bundler.
 * @module
 */
import assert from "node:assert/strict";
import { cpSync, existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { run } from "./project.ts";

/** Bundles an entry point into one file. It leaves out libSQL, which has a native module. */
export type Bundler = (entry: string, output: string) => Promise<unknown>;

const RUNTIMES = [["node"], ["bun"], ["deno", "run", "-A"]] as const;

const OUTBOX = `
import { createOutbox, event, fire, receiver } from "@owed/outbox";
const Paid = event("orders.paid");
export default async (storage) => {
  const outbox = createOutbox({ storage, receivers: [receiver(Paid, "book", () => console.log("booked"))] });
  await outbox.transaction((tx) => fire(tx, Paid({})));
  return outbox;
};`;

const IMPORT = 'import { relay } from "@owed/outbox/relay";';
const CALL = 'relay(process.argv.slice(2), { load: () => import("./bundled_outbox.js") })';
const READ_FILE = 'import("node:fs/promises").then((fs) => fs.readFile("package.json"))';

const OWN_ENTRY_POINTS = {
  "at once": `process.exit(await ${CALL});`,
  "after a top-level await": `await ${READ_FILE}; process.exit(await ${CALL});`,
  "from a callback": `${READ_FILE}.then(() => ${CALL}).then((code) => process.exit(code));`,
  "and exports it too": `export { relay }; await ${READ_FILE}; ${CALL}.then((code) => process.exit(code));`,
};

/** @param app has the built package by the time that the tests run */
export function bundlesTheCommand(app: string, bundler: Bundler): void {
  async function bundle(entry: string): Promise<string> {
    const output = join(app, `${crypto.randomUUID()}.mjs`);
    await bundler(join(app, entry), output);
    return output;
  }

  function bundleText(text: string): Promise<string> {
    const entry = `${crypto.randomUUID()}.js`;
    writeFileSync(join(app, "bundled_outbox.js"), OUTBOX);
    writeFileSync(join(app, entry), text);
    return bundle(entry);
  }

  const start = (...command: string[]) => run(app, "env", "DATABASE_URL=:memory:", "OWED_LOG=off", ...command);

  for (const [when, text] of Object.entries(OWN_ENTRY_POINTS)) {
    it(`runs one command for an entry point that calls relay ${when}`, async () => {
      const file = await bundleText(`${IMPORT} ${text}`);
      for (const runtime of RUNTIMES) {
        assert.match(await start(...runtime, file, "--once"), /^booked\n\{.*"succeeded":1\}\n$/, runtime[0]);
      }
    });
  }

  it("runs no command for a server that calls relay only on request", async () => {
    const file = await bundleText(`${IMPORT} if (process.env.AS_RELAY) ${CALL}; else console.log("served");`);
    for (const runtime of RUNTIMES) assert.equal(await start(...runtime, file, "--help"), "served\n", runtime[0]);
  });

  it("runs no command for a server whose import of relay is unused", async () => {
    const file = await bundleText(`${IMPORT} console.log("served");`);
    for (const runtime of RUNTIMES) assert.equal(await start(...runtime, file), "served\n", runtime[0]);
  });

  it("runs no command for an entry point that throws before it calls relay", async () => {
    const file = await bundleText(
      `${IMPORT} await ${READ_FILE}; if (!process.env.KEY) throw new Error("no key"); ${CALL};`,
    );
    for (const runtime of RUNTIMES) {
      await assert.rejects(start(...runtime, file, "--help"), /^(?![^]*Usage:)[^]*no key/, runtime[0]);
    }
  });

  it("runs no command for an entry point that throws, and handles its uncaught exceptions", async () => {
    const file = await bundleText(
      `${IMPORT} process.on("uncaughtException", () => console.log("logged")); if (process.env.KEY) ${CALL}; throw 1;`,
    );
    for (const runtime of RUNTIMES) assert.equal(await start(...runtime, file, "--help"), "logged\n", runtime[0]);
  });

  for (const entry of ["esm/relay.js", "bin/owed.js"]) {
    it(`runs one command for ${entry}`, async () => {
      const file = await bundle(`node_modules/@owed/outbox/${entry}`);
      for (const runtime of RUNTIMES) {
        assert.match(await start(...runtime, file, "--version"), /^\d+\.\d+\.\d+\n$/, runtime[0]);
      }
    });
  }
}

/** For the bundlers that leave `import.meta.main` as it is, so that an import alone has always started the command. */
export function runsOnImportAlone(app: string, bundler: Bundler): void {
  it("runs the command for an entry point that only imports it", async () => {
    const [entry, output] = [join(app, "import_alone.js"), join(app, "import_alone.mjs")];
    writeFileSync(entry, 'import "@owed/outbox/relay";');
    await bundler(entry, output);
    for (const [runtime, ...flags] of RUNTIMES) {
      assert.match(await run(app, runtime, ...flags, output, "--version"), /^\d+\.\d+\.\d+\n$/, runtime);
    }
  });
}

/** `--bytecode` bundles as CommonJS, in which Bun replaces `import.meta.url` with the source file's URL. */
export function compilesToBytecode(app: string): void {
  /** Compiles the entry point with a copy of the package, and deletes that, as the executable runs on another machine. */
  async function compile(entry: string, text?: string): Promise<string> {
    const sources = join(app, crypto.randomUUID());
    const executable = `${sources}.bin`;
    cpSync(join(app, "node_modules/@owed/outbox"), join(sources, "node_modules/@owed/outbox"), { recursive: true });
    if (text !== undefined) writeFileSync(join(sources, entry), text);
    await run(sources, "bun", "build", "--compile", "--bytecode", `--outfile=${executable}`, `./${entry}`);
    rmSync(sources, { recursive: true });
    return executable;
  }

  it("runs the command for esm/relay.js", async () => {
    const executable = await compile("node_modules/@owed/outbox/esm/relay.js");
    assert.match(await run(app, executable, "--version"), /^\d+\.\d+\.\d+\n$/);
    await run(app, "env", "DATABASE_URL=file:bytecode.db", "NODE_PATH=node_modules", executable, "migrate");
    assert.ok(existsSync(join(app, "bytecode.db")));
  });

  it("runs one command for an entry point that calls relay from a callback", async () => {
    const text = `${IMPORT} ${READ_FILE}.then(() => relay(process.argv.slice(2))).then((code) => console.log(code));`;
    assert.match(await run(app, await compile("own.js", text), "--version"), /^\d+\.\d+\.\d+\n0\n$/);
  });

  it("runs no command for a server that imports the library and relay", async () => {
    const text = `${IMPORT} import { event } from "@owed/outbox"; event("orders.paid"); console.log("served");`;
    assert.equal(await run(app, await compile("server.js", text), "--version"), "served\n");
  });
}
