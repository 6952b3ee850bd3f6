import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { textOf } from "../../../src/cli/commands/events.ts";
import { uuidv7 } from "../../../src/util/uuid.ts";
import { VERSION } from "../../../src/version.ts";
import { app, relay } from "../../support/cli/command.ts";
import { places, shop } from "../../support/cli/shop.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const NO_DELIVERY = "9223372036854775807";

it("prints the version", async () => {
  const { code, stdout, stderr } = await relay(["--version"]);
  assert.deepEqual([code, stdout, stderr], [0, VERSION, ""]);
});

describe("suggestions for typos", () => {
  const meant: [args: string[], says: RegExp][] = [
    [["statsu"], /"statsu" \(did you mean the command "status"\?\)/],
    [["evnets", "--limit", "3", "./app.ts"], /\(did you mean the command "events"\?\)/],
    [["--onec"], /`--onec` \(did you mean "--once"\?\)/],
    [["dead", "--recever", "x"], /`--recever` \(did you mean "--receiver"\?\)/],
    [["--versoin"], /`--versoin` \(did you mean "--version"\?\)/],
    [["requeue", app("function"), "--receiver", "nott"], /"nott" \(did you mean "note"\?\): the outbox lists no/],
    [["replay", app("function"), uuidv7(), "--receiver", "nott"], /"nott" \(did you mean "note"\?\): the outbox lists/],
  ];
  for (const [args, says] of meant) {
    it(args.filter((arg) => !arg.includes("/")).join(" "), async () => {
      const { code, stdout, stderr } = await relay(args);
      assert.match(stderr, says);
      assert.deepEqual([code, stdout, stderr.split("\n").length], [2, "", 1]);
    });
  }

  it("are omitted when no name is similar", async () => {
    for (const args of [["--zzzzzz"], ["./my/own/outbox.ts"], ["requeue", app("function"), "--receiver", "invoices"]]) {
      assert.doesNotMatch((await relay(args)).stderr, /did you mean/);
    }
  });

  it("filters accept unregistered names and report unknown ones", async () => {
    const looked: [args: string[], says: string][] = [
      [["dead", "--receiver", "fial"], 'owed: unknown receiver "fial" (did you mean "fail"?)'],
      [
        ["events", "--name", "cli.notde"],
        'owed: unknown event "cli.notde" (did you mean "cli.noted"?)',
      ],
      [["dead", "--receiver", "fail"], ""],
    ];
    for (const [[name, ...args], says] of looked) {
      const { code, stderr } = await relay([name!, app("function"), ...args]);
      assert.deepEqual([code, stderr], [0, says]);
    }
    const refused = await relay(["cancel", app("function"), "--event", "cli.notde", "--reason", "x", "--yes"]);
    assert.notEqual(refused.code, 0);
    assert.match(refused.stderr, /Cannot cancel deliveries of event "cli.notde"/);
  });
});

for (const [name, open] of Object.entries(places)) {
  describe(`ids, on ${name}`, () => {
    it("lists the latest events with ids, filtered by name and count", async () => {
      await using given = await shop(await open());
      const ids = await given.fire(3);
      const { events } = JSON.parse((await given.command("events")).stdout);
      assert.deepEqual(events.map(({ id }: { id: string }) => id), ids.toReversed());
      assert.deepEqual(Object.keys(events[0]), ["id", "name", "version", "key", "occurredAt"]);
      const one = JSON.parse((await given.command("events", "--name", "cli.noted", "--limit", "1")).stdout);
      assert.deepEqual(one.events.map(({ id }: { id: string }) => id), [ids[2]]);
      assert.deepEqual(JSON.parse((await given.command("events", "--name", "none")).stdout), { events: [] });
    });

    it("a logged delivery id shows its event", async () => {
      await using given = await shop(await open());
      const [id] = await given.fire(2);
      await given.command("run", "--once");
      for (const { id: deliveryId } of await backendOf(given.outbox.storage).findDeliveries({ eventId: id! })) {
        assert.equal(JSON.parse((await given.command("show", deliveryId)).stdout).id, id);
      }
      const { code, stdout, stderr } = await given.command("show", NO_DELIVERY);
      assert.match(stderr, /^owed: Cannot show delivery 9223372036854775807: .* has none with that id/);
      assert.deepEqual([code, stdout], [3, ""]);
    });

    it("dead deliveries can be requeued by id", async () => {
      await using given = await shop(await open());
      await given.fire(3);
      await given.command("run", "--once");
      const ids = (await given.command("dead", "--ids", "--receiver", "fail")).stdout;
      assert.match(ids, /^\d+\n\d+\n\d+$/);
      const requeued = await given.piped(ids, "requeue", "--delivery-id", "-");
      assert.deepEqual([JSON.parse(requeued.stdout).requeued, requeued.code], [3, 0]);
      assert.equal((await given.command("dead", "--ids")).stdout, "");
      assert.equal((await given.command("dead", "--ids", "--json")).code, 2);
    });

    it("exits with 3 for unknown ids and processes the rest", async () => {
      await using given = await shop(await open());
      const [id] = await given.fire(1);
      await given.command("run", "--once");
      const [gone, reason] = [uuidv7(), ["--reason", "x", "--yes"]];
      const dead = (await given.command("dead", "--ids")).stdout;
      const cases: [args: string[], says: string, done: object][] = [
        [
          ["requeue", "--delivery-id", NO_DELIVERY, "--delivery-id", dead],
          `no delivery found with id ${NO_DELIVERY}`,
          {
            requeued: 1,
            dryRun: false,
            skipped: { notFound: 1 },
          },
        ],
        [["cancel", "--event-id", gone, "--event-id", id!, ...reason], `no event found with id ${gone}`, {
          cancelled: 1,
          dryRun: false,
          skipped: { notFound: 1, succeeded: 1 },
        }],
        [["cancel", "--delivery-id", NO_DELIVERY, ...reason], `no delivery found with id ${NO_DELIVERY}`, {
          cancelled: 0,
          dryRun: false,
          skipped: { notFound: 1 },
        }],
        [["replay", gone, id!, "--dry-run"], `no event found with id ${gone}`, {
          reopened: 2,
          added: 0,
          dryRun: true,
          skipped: { notFound: 1 },
        }],
      ];
      for (const [[command, ...args], says, done] of cases) {
        const { code, stdout, stderr } = await given.command(command!, ...args);
        assert.deepEqual([JSON.parse(stdout), stderr, code], [done, `owed: ${says}`, 3]);
      }
    });
  });
}

it("on a terminal the events are a table", () => {
  const now = Date.UTC(2026, 0, 1);
  const event = { id: "01890a5d-ac96-774b-bcce-b302099a8057", version: 1 };
  assert.equal(
    textOf([
      { ...event, name: "orders.placed", key: "order-1", occurredAt: new Date(now - 61_000) },
      { ...event, name: "offers.made", key: null, occurredAt: new Date(now - 3_600_000) },
    ], now).join("\n"),
    [
      "event                                 name           key            ago",
      "01890a5d-ac96-774b-bcce-b302099a8057  orders.placed  order-1  1 min 1 s",
      "01890a5d-ac96-774b-bcce-b302099a8057  offers.made    -              1 h",
    ].join("\n"),
  );
  assert.equal(textOf([], now).join("\n"), "No events found.");
});
