import assert from "node:assert/strict";
import { it } from "node:test";
import { postgresUrls } from "../../support/databases.ts";
import { startProcess } from "../../support/processes.ts";

const demo = new URL("../../../examples/shop/demo.ts", import.meta.url);

const databases = [
  { database: "libSQL, with nothing configured", url: "", shown: "libSQL" },
  ...postgresUrls().map(({ version, url }) => ({ database: `Postgres ${version}`, url, shown: "Postgres" })),
];

for (const { database, url, shown } of databases) {
  it(`the demo passes and lists every check with --all on ${database}`, async () => {
    await using run = startProcess(demo, { args: ["--all"], env: { DATABASE_URL: url } });
    const { code } = await run.exited;
    const output = [...run.stdout, ...run.stderr].join("\n");
    assert.equal(code, 0, output);
    assert.match(output, new RegExp(`^on ${shown}, `, "m"));
    assert.match(output, /^80 checks passed, 0 failed \(\d+\.\d s\)$/m);
    assert.equal(output.match(/✓/g)?.length, 80);
    assert.deepEqual(run.stdout.filter((line) => line.includes("\x1b")), [], "piped output has no colours");
    assert.deepEqual(run.stderr, []);
  });
}

it("the demo runs every check but prints about one screen by default", async () => {
  await using run = startProcess(demo, { env: { DATABASE_URL: "" } });
  const { code } = await run.exited;
  const output = [...run.stdout, ...run.stderr].join("\n");
  assert.equal(code, 0, output);
  assert.ok(run.stdout.length <= 32 && run.stdout.every((line) => line.length <= 80), output);
  assert.match(output, /✓ the stock is reserved exactly once[^]*^80 checks passed, 0 failed .*\nPass --all /m);
});

it("the demo rejects an unknown argument", async () => {
  await using run = startProcess(demo, { args: ["--al"] });
  assert.equal((await run.exited).code, 2);
  assert.match(run.stderr.join("\n"), /^Unknown argument "--al"\nUsage: /);
});

it("the demo prints a failed check and exits with 1", async () => {
  await using run = startProcess(new URL("./failed_check.ts", import.meta.url));
  assert.deepEqual(await run.exited, { code: 1, signal: null });
  assert.deepEqual(run.stdout.filter((line) => /[✓✗]/.test(line)), [
    "    ✓ one is one",
    "    ✗ one is two; found { one: 1 }",
  ]);
  assert.match(await run.line("checks passed"), /^2 checks passed, 1 failed /);
});

it("the demo rejects a user's libSQL file", async () => {
  await using run = startProcess(demo, { env: { DATABASE_URL: "file:production.db" } });
  assert.equal((await run.exited).code, 1);
  assert.deepEqual(run.stderr, [
    "Cannot run the demo: DATABASE_URL must be postgres://..., or unset to use a temporary libSQL file",
  ]);
});
