/**
 * Two releases of one application, selected by `JOURNEY_RELEASE`. The new one raises the event version, and adds,
 * removes and renames a receiver. Run as a process, it fires events until stdin closes.
 */
import process from "node:process";
import { createOutbox, type DeliveryContext, event, fire, type Outbox, receiver } from "../../../mod.ts";
import { ledgerOf } from "../../proof/app.ts";
import { applicationStorage } from "../../support/application_storage.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

export type Release = "old" | "new";

/** The receivers that each release creates deliveries for. */
export const OWED = { old: ["mail", "removed", "stock"], new: ["added", "letter", "stock"] } as const;

/** Receivers that the new release no longer has. */
export const GONE: readonly string[] = OWED.old.filter((key) => !OWED.new.some((other) => other === key));

interface Placed {
  readonly total: string;
}
const Placed = {
  old: event<{ readonly sum: number }>("deploying.placed"),
  new: event<Placed>("deploying.placed", {
    version: 2,
    upgrade: (payload) => ({ total: String((payload as { sum: number }).sum) }),
  }),
};

/** Builds the outbox of a release, by default this process's. */
export function outbox(storage: Backend, release: Release = process.env.JOURNEY_RELEASE as Release): Outbox {
  const ledger = ledgerOf(storage);
  const ofStock = async (_: unknown, ctx: DeliveryContext) => {
    const { client } = await ctx.transaction();
    await ledger.worked(client, ctx);
  };
  // A receiver must only see the payload version of its own release.
  const receivers = release === "old"
    ? OWED.old.map((key) =>
      receiver(Placed.old, key, async ({ sum }, ctx) => {
        if (typeof sum !== "number") throw new TypeError("This payload is none of version 1");
        if (key === "stock") await ofStock(sum, ctx);
      })
    )
    : OWED.new.map((key) =>
      receiver(Placed.new, key, async ({ total }, ctx) => {
        if (typeof total !== "string") throw new TypeError("This payload is none of version 2");
        if (key === "stock") await ofStock(total, ctx);
      })
    );
  return createOutbox({
    storage,
    receivers,
    release,
    settings: { poll: { milliseconds: 50 }, lease: { milliseconds: HANG_LIMIT_MS }, maxAttempts: 1 },
    aroundDelivery: async (ctx, next) => {
      await ledger.began(ctx);
      await next();
      if (ctx.receiverKey !== "stock") await ledger.workedOutside(ctx);
    },
  });
}

async function fireUntilTold(release: Release): Promise<void> {
  const storage = await applicationStorage();
  await using firing = outbox(storage, release);
  const ledger = ledgerOf(storage);
  // Leaves out the shared receiver, whose new rows the old relay postpones by 30 seconds. Takes the smallest backlog,
  // so that each of the others is owed something while this release's relay is away.
  const ownBacklog = async (): Promise<number> => {
    const { receivers } = await storage.queries(monitorQueries).health();
    const owedTo = (key: string) => receivers.find(({ receiverKey }) => receiverKey === key)?.owed ?? 0;
    return Math.min(...OWED[release].filter((key) => key !== "stock").map(owedTo));
  };
  let ended = false;
  process.stdin.on("end", () => ended = true).resume();
  for (let n = 0; !ended; n++) {
    await firing.transaction(async (tx) => {
      const id = await fire(tx, release === "old" ? Placed.old({ sum: n }) : Placed.new({ total: `${n}` }));
      await ledger.changed(tx.client, id!, OWED[release]);
    });
    if (n === 20) console.log("fired 20");
    // The test decides how long this release's relay is away.
    await waitFor(async () => ended || await ownBacklog() < 20, { what: "little to be owed", extraMs: Infinity });
  }
}

if (import.meta.main) await fireUntilTold(process.env.JOURNEY_RELEASE as Release);
