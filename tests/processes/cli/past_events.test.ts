import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { attributed, createOutbox, fire, suppressed } from "../../../mod.ts";
import { timeOfId } from "../../../src/util/uuid.ts";
import { Noted } from "../../support/cli/apps/function.ts";
import { app } from "../../support/cli/command.ts";
import { type Shop, shop } from "../../support/cli/shop.ts";
import { temporaryFile } from "../../support/databases.ts";
import { UNRELATED } from "../../suite/outbox/samples.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

describe("the flags that select and pace past events", () => {
  let given: Shop;
  let ids: Record<"backdated" | "correlated", string | null>;

  before(async () => {
    given = await shop(temporaryFile());
    const earlier = createOutbox({ storage: given.outbox.storage, receivers: [UNRELATED], events: [Noted] });
    const note = (options = {}) => earlier.transaction((tx) => fire(tx, Noted({ n: 1 }), options));
    ids = {
      backdated: await note({ occurredAt: new Date("2020-02-03") }),
      correlated: await attributed({ correlationId: "checkout-7" }, note),
    };
    await suppressed({ reason: "import" }, note);
  });
  after(() => given[Symbol.asyncDispose]());

  async function json(line: string) {
    const [name, ...args] = line.split(" ");
    const { code, stdout, stderr } = await given.command(name!, ...args);
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout);
  }
  const listed = async (flags: string) => (await json(`events ${flags}`)).events.map(({ id }: { id: string }) => id);
  const missing = async (flags: string) => (await json(`backfill --receiver note --dry-run ${flags}`)).added;

  it("--correlation lists only the related events", async () => {
    assert.deepEqual(await listed("--correlation checkout-7"), [ids.correlated]);
  });

  it("--by-occurred-at finds a backdated event", async () => {
    assert.deepEqual(await listed("--until 2021-01-01"), []);
    assert.deepEqual(await listed("--until 2021-01-01 --by-occurred-at"), [ids.backdated]);
    assert.equal(await missing("--until 2021-01-01 --by-occurred-at"), 1);
  });

  it("--include-suppressed adds the suppressed event", async () => {
    assert.deepEqual([await missing("--json"), await missing("--include-suppressed")], [2, 3]);
  });

  it("backfill says where it starts if --since is earlier, and claims no pruning", async () => {
    const { stderr } = await given.command("backfill", "--receiver", "note", "--since", "30d", "--dry-run");
    const start = timeOfId(ids.backdated!).toISOString();
    assert.equal(stderr, `owed: the backfill starts at ${start}, because no older event is stored`);
  });

  it("backfill takes --max-backlog or --no-wait, but not both", async () => {
    assert.deepEqual([await missing("--max-backlog 10"), await missing("--no-wait --allow-repeats")], [2, 2]);
    const { code, stderr } = await given.command("backfill", "--receiver", "note", "--max-backlog", "10", "--no-wait");
    assert.equal(code, 2);
    assert.match(stderr, /not both/);
  });

  it("replay keeps a receiver's due time, unless it is given --ignore-due", async () => {
    const waitAfterReplay = async (...flags: string[]) => {
      await using own = await shop(temporaryFile());
      const [id] = await own.fire(1);
      const { code, stderr } = await own.bare("replay", app("reminder"), id!, "--yes", ...flags);
      assert.equal(code, 0, stderr);
      const [reminder] = await backendOf(own.outbox.storage).findDeliveries({ receiverKey: "remind" });
      return reminder!.dueAt === null ? "none" : "scheduled";
    };
    assert.equal(await waitAfterReplay(), "scheduled");
    assert.equal(await waitAfterReplay("--respect-due"), "scheduled");
    assert.equal(await waitAfterReplay("--ignore-due"), "none");
    const both = await given.command("replay", ids.correlated!, "--ignore-due", "--respect-due");
    assert.deepEqual([both.code, both.stderr], [2, "owed: Give --ignore-due or --respect-due, not both"]);
  });
});
