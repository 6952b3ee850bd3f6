import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { textOf } from "../../../src/cli/commands/dead.ts";
import { textOf as textOfFailed } from "../../../src/cli/commands/failed.ts";
import type { DeadGroup } from "../../../src/operations/inspect/dead.ts";
import { app, relay } from "../../support/cli/command.ts";
import { places, shop } from "../../support/cli/shop.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

for (const [name, open] of Object.entries(places)) {
  describe(`commands for dead and owed deliveries on ${name}`, () => {
    it("groups dead deliveries by error and requeues by error, receiver, id, limit and rate", async () => {
      await using given = await shop(await open());
      await given.fire(3);
      await given.command("run", "--once");
      const { status, count, groups } = JSON.parse((await given.command("dead")).stdout);
      assert.deepEqual([status, count, groups.length], ["dead", 3, 1]);
      const [{ receiverKey, fingerprint, example }] = groups;
      assert.deepEqual([receiverKey, example.error, example.attempts], ["fail", "Error: no mail server", 1]);
      const requeue = async (...args: string[]) => JSON.parse((await given.command("requeue", ...args)).stdout);
      assert.deepEqual(await requeue("--dry-run"), { requeued: 3, dryRun: true });
      assert.deepEqual(await requeue("--fingerprint", "00000000"), { requeued: 0, dryRun: false });
      assert.deepEqual(await requeue("--fingerprint", fingerprint, "--limit", "1"), { requeued: 1, dryRun: false });
      assert.deepEqual(await requeue("--delivery-id", example.deliveryId), { requeued: 1, dryRun: false });
      assert.deepEqual(await requeue("--receiver", "fail", "--rate", "100"), { requeued: 1, dryRun: false });
      assert.deepEqual(await given.statuses(), { succeeded: 3, pending: 3 });
      assert.equal(JSON.parse((await given.command("dead", "--json")).stdout).count, 0);
    });

    it("groups failed deliveries by error", async () => {
      await using given = await shop(await open());
      assert.deepEqual(JSON.parse((await given.command("failed")).stdout), { count: 0, groups: [] });
      await given.fire(2);
      const { storage } = given.outbox;
      const claimed = await backendOf(storage).claim({
        worker: "w",
        receivers: [{ key: "fail", leaseMs: 60_000 }],
        limit: 10,
      });
      const settlement = { kind: "retryAt", delayMs: 60_000, error: "Error: busy" } as const;
      await backendOf(storage).settle(claimed.map(({ fence }) => ({ fence, settlement })));
      const { count, groups } = JSON.parse((await given.command("failed", "--receiver", "fail")).stdout);
      assert.deepEqual([count, groups.length, groups[0].example.error], [2, 1, "Error: busy"]);
      assert.equal(JSON.parse((await given.command("failed", "--receiver", "note")).stdout).count, 0);
    });

    it("an unfiltered requeue needs confirmation or --yes", async () => {
      await using given = await shop(await open());
      await given.fire(1);
      await given.command("run", "--once");
      const { code, stderr } = await given.command("requeue");
      assert.match(stderr, /no interactive terminal; pass --yes to confirm; --dry-run shows what it would do/);
      assert.equal(code, 2);
      assert.deepEqual(await given.statuses(), { succeeded: 1, dead: 1 });
      assert.equal((await given.command("requeue", "--yes")).code, 0);
      assert.deepEqual(await given.statuses(), { succeeded: 1, pending: 1 });
    });

    it("replays events by id or from stdin, to one receiver or all", async () => {
      await using given = await shop(await open());
      const [first, second, third] = await given.fire(3);
      await given.command("run", "--once");
      const replay = async (...args: string[]) => JSON.parse((await given.command("replay", ...args, "--yes")).stdout);
      assert.deepEqual(await replay(first!, "--receiver", "note", "--dry-run"), {
        reopened: 1,
        added: 0,
        dryRun: true,
      });
      assert.deepEqual(await replay("--receiver", "note", first!), { reopened: 1, added: 0, dryRun: false });
      assert.deepEqual(await replay(first!, second!), {
        reopened: 3,
        added: 0,
        dryRun: false,
        skipped: { pending: 1 },
      });
      const missing = Array.from({ length: 3000 }, (_, n) => `01890a5d-ac96-774b-bcce-${String(n).padStart(12, "0")}`);
      const many = await given.piped(`${missing.join("\n")}\n${third}\n`, "replay", "-", "--yes");
      assert.deepEqual(JSON.parse(many.stdout), { reopened: 2, added: 0, dryRun: false, skipped: { notFound: 3000 } });
      assert.match(
        many.stderr,
        /^owed: no event found with id 01890a5d-[^,]*(, [^,]*){4} and 2995 more$/,
      );
      assert.equal(many.code, 3);
      assert.deepEqual(await given.statuses(), { pending: 6 });
      const unasked = await given.command("replay", first!);
      assert.match(unasked.stderr, /pass --yes/);
      assert.deepEqual([unasked.code, unasked.stdout], [2, ""]);
    });

    it("cancels by event, receiver or id, and needs --yes without a terminal", async () => {
      await using given = await shop(await open());
      const [first] = await given.fire(3);
      const reason = ["--reason", "a test order"];
      const cancel = async (...args: string[]) =>
        JSON.parse((await given.command("cancel", ...reason, ...args)).stdout);
      assert.deepEqual(await cancel("--receiver", "note", "--dry-run"), { cancelled: 3, dryRun: true });
      const refused = await given.command("cancel", ...reason, "--receiver", "note");
      assert.match(refused.stderr, /pass --yes/);
      assert.equal(refused.code, 2);
      assert.deepEqual(await given.statuses(), { pending: 6 });
      assert.deepEqual(await cancel("--event-id", first!, "--yes"), { cancelled: 2, dryRun: false });
      assert.deepEqual(await cancel("--receiver", "note", "--limit", "1", "--yes"), { cancelled: 1, dryRun: false });
      const ids = (await backendOf(given.outbox.storage).findDeliveries({})).map(({ id }) => id);
      const piped = await given.piped(JSON.stringify(ids), "cancel", ...reason, "--delivery-id", "-", "--yes");
      assert.deepEqual(JSON.parse(piped.stdout), { cancelled: 3, dryRun: false, skipped: { cancelled: 3 } });
      assert.deepEqual(await cancel("--event", "cli.noted", "--yes"), { cancelled: 0, dryRun: false });
      const { groups } = JSON.parse((await given.command("dead", "--status", "cancelled")).stdout);
      assert.deepEqual(groups.map(({ count }: DeadGroup) => count).toSorted(), [3, 3]);
      assert.equal(groups[0].example.error, "a test order");
    });
  });
}

it("exits with 2 for invalid arguments before changing anything", async () => {
  const id = "01890a5d-ac96-774b-bcce-b302099a8057";
  const wrong: readonly (readonly [RegExp, ...string[]])[] = [
    [/replay requires event ids after the application, or -/, "replay"],
    [/`EVENT_ID`: Expected the id of an event, as fire gives it, but got "41"/, "replay", "41"],
    [
      /Cannot replay to receiver "nobody": the outbox lists no durable receiver of that key/,
      "replay",
      id,
      "--receiver",
      "nobody",
    ],
    [/Cannot requeue what is owed to receiver "nobody"/, "requeue", "--receiver", "nobody"],
    [/Expected the id of a delivery, in digits, but got "x"/, "requeue", "--delivery-id", "x"],
    [/Expected a fingerprint of eight hexadecimal digits/, "requeue", "--fingerprint", "x"],
    [/--limit/, "requeue", "--limit", "-1"],
    [/--rate/, "requeue", "--rate", "0"],
    [/--reason/, "cancel", "--receiver", "note", "--yes"],
    [
      /cancel requires --receiver, --event, --event-id, --delivery-id, --key or --target/,
      "cancel",
      "--reason",
      "x",
      "--yes",
    ],
    [/both read the standard input/, "cancel", "--reason", "x", "--event-id", "-", "--delivery-id", "-"],
    [/Expected one of "dead", "orphaned", and "cancelled"/, "dead", "--status", "failed"],
  ];
  const ended = await Promise.all(wrong.map(([, command, ...args]) => relay([command!, app("function"), ...args])));
  for (const [n, [message]] of wrong.entries()) {
    const { code, stderr, stdout } = ended[n]!;
    assert.match(stderr, message);
    assert.deepEqual([code, stdout], [2, ""], stderr);
  }
  const input = await relay(["replay", app("function"), "-"], { input: `${id}\nnonsense\n` });
  assert.match(
    input.stderr,
    /the standard input has "nonsense" where the id of an event, as fire gives it, was expected/,
  );
  assert.equal(input.code, 2);
});

it("accepts an id as the first argument when no application is given", async () => {
  const ended = await relay(["replay", "01890a5d-ac96-774b-bcce-b302099a8057", "--yes"]);
  assert.deepEqual([JSON.parse(ended.stdout), ended.code], [{
    reopened: 0,
    added: 0,
    dryRun: false,
    skipped: { notFound: 1 },
  }, 3]);
});

it("help lists options and examples", async () => {
  const flags: Record<string, string[]> = {
    replay: ["EVENT_ID", "--receiver", "--dry-run", "--yes", "--json"],
    requeue: ["--receiver", "--delivery-id", "--fingerprint", "--limit", "--rate", "--dry-run", "--yes", "--json"],
    cancel: ["--reason", "--receiver", "--event", "--event-id", "--delivery-id", "--limit", "--dry-run", "--yes"],
    failed: ["--receiver", "--json"],
    dead: ["--receiver", "--fingerprint", "--status", "--ids", "--json"],
    events: ["--name", "--limit", "--json"],
  };
  const pages = await Promise.all(Object.keys(flags).map((name) => relay([name, "--help"])));
  for (const [n, [name, named]] of Object.entries(flags).entries()) {
    for (const flag of named) assert.ok(pages[n]!.stdout.includes(`\n  ${flag}`), `${name} ${flag}`);
    assert.match(pages[n]!.stdout, /\nExamples:\n {2}/);
  }
});

it("prints a table on a terminal, truncating errors to fit", () => {
  const now = Date.UTC(2026, 0, 2);
  const example = { deliveryId: "41", eventId: "a", eventName: "orders.placed", target: "", attempts: 5 };
  const groups: DeadGroup[] = [
    {
      receiverKey: "email.receipt",
      fingerprint: "3f2a9c1e",
      count: 12,
      firstAt: new Date(now - 26 * 3_600_000),
      lastAt: new Date(now - 61_000),
      example: { ...example, error: "TypeError: timeout\n  after 29 ms for order 18" },
    },
    {
      receiverKey: "sms",
      fingerprint: "00000000",
      count: 1,
      firstAt: new Date(now),
      lastAt: new Date(now),
      example: { ...example, error: null },
    },
  ];
  assert.equal(
    textOf(groups, "dead", now, 110).join("\n"),
    `receiver       fingerprint  count    first       last  delivery  error
email.receipt     3f2a9c1e     12  1 d 2 h  1 min 1 s        41  TypeError: timeout after 29 ms for order 18
sms               00000000      1      0 s        0 s        41  -`,
  );
  assert.match(textOf(groups, "dead", now).join("\n"), /TypeError: timeout after 29 ms for order 18\n/);
  assert.match(textOf(groups, "cancelled", now).join("\n"), /^.* reason\n/);
  assert.equal(textOf([], "orphaned", now).join("\n"), "Nothing orphaned.");
  const failed = groups.map((group, n) => ({ ...group, nextAt: new Date(now + n * 5000) }));
  assert.equal(
    textOfFailed(failed, now, 110).join("\n"),
    `receiver       fingerprint  count  next try  delivery  error
email.receipt     3f2a9c1e     12       now        41  TypeError: timeout after 29 ms for order 18
sms               00000000      1    in 5 s        41  -`,
  );
});
