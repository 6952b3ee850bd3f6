import { describe } from "node:test";
import { event, fire, type Outbox, pause, PermanentFailure, receiver, RetryAfter } from "../../../mod.ts";
import { itInVirtualTime } from "../../support/virtual_time.ts";
import { Deployment } from "./deployment.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const Placed = event<number>("orders.placed");
const stock = receiver(Placed, "stock", () => {});
const place = (outbox: Outbox) => outbox.transaction((tx) => fire(tx, Placed(1)));

/** The alerts' delay of five minutes, and two scrapes. */
const UNTIL_ALERTED = { minutes: 7 };

class Scenario extends Deployment {
  /** The outbox that stays healthy. */
  readonly us = this.open("us", [stock]);

  /** Adds the outbox "eu" to the process of "us", without a relay. */
  async addEu(receivers = [stock]): Promise<Outbox> {
    const eu = this.open("eu", receivers);
    await eu.storage.migrate();
    this.addTarget("main", { eu, us: this.us });
    return eu;
  }

  /** The same with a relay, which has run for a while. */
  async serveEu(receivers = [stock]): Promise<{ eu: Outbox; stop: () => Promise<void> }> {
    const eu = await this.addEu(receivers);
    const stop = this.relay({ eu });
    await this.scrapeFor({ minutes: 2 });
    return { eu, stop };
  }
}

/** Registers a test that expects these alerts for "eu". `arrange` may return a fault, which is repaired at the end. */
function itAlerts(title: string, alerts: string[], arrange: (given: Scenario) => Promise<Disposable | void>): void {
  itInVirtualTime(title, async () => {
    await using given = new Scenario();
    await given.us.storage.migrate();
    given.relay({ us: given.us });
    using _fault = await arrange(given) ?? null;
    await given.scrapeFor(UNTIL_ALERTED);
    given.assertFiring("eu", alerts);
  });
}

/** Makes these storage calls fail or hang until disposed. */
function breakCalls({ storage }: Outbox, how: "fails" | "hangs", ...calls: string[]): Disposable {
  const repaired = Promise.withResolvers<void>();
  const repair = new DisposableStack();
  repair.defer(repaired.resolve);
  for (const call of calls) {
    const owner = call === "health" ? backendOf(storage).queries(monitorQueries) : storage;
    repair.adopt(Reflect.get(owner, call), (original) => Reflect.set(owner, call, original));
    Reflect.set(owner, call, async () => {
      if (how === "hangs") await repaired.promise;
      throw new Error("The database is broken");
    });
  }
  return repair;
}

describe("an outbox beside a healthy one raises an alert with its name when", () => {
  for (const how of ["fails", "hangs"] as const) {
    itAlerts(`its database ${how} from the start`, ["OwedGaugesMissing"], async (given) => {
      const eu = await given.addEu();
      const fault = breakCalls(eu, how, "pendingMigrations", "health");
      given.relay({ eu });
      return fault;
    });

    itAlerts(`its database ${how} later`, ["OwedGaugesMissing", "OwedNotClaiming"], async (given) => {
      const { eu } = await given.serveEu();
      return breakCalls(eu, how, "claim", "health");
    });
  }

  itAlerts("it is not migrated", ["OwedGaugesMissing"], (given) => {
    const eu = given.open("eu", [stock]);
    given.addTarget("main", { eu, us: given.us });
    given.relay({ eu });
    return Promise.resolve();
  });

  itAlerts("its gauges can be read, but its relay cannot start", ["OwedRelayGone"], async (given) => {
    const eu = await given.addEu();
    const fault = breakCalls(eu, "fails", "pendingMigrations");
    given.relay({ eu });
    return fault;
  });

  itAlerts("no claim has ever succeeded", ["OwedRelayGone", "OwedNotClaiming"], async (given) => {
    const eu = await given.addEu();
    const fault = breakCalls(eu, "fails", "claim");
    given.relay({ eu });
    return fault;
  });

  itAlerts("its claims hang while heartbeats go on", ["OwedNotClaiming"], async (given) => {
    const { eu } = await given.serveEu();
    return breakCalls(eu, "hangs", "claim");
  });

  itAlerts("its relay was never started", ["OwedRelayGone"], async (given) => {
    await given.addEu();
  });

  itAlerts("its relay has ended", ["OwedRelayGone", "OwedNotClaiming"], async (given) => {
    const { stop } = await given.serveEu();
    await stop();
  });

  itAlerts("one lane has no relay", ["OwedRelayGone"], async (given) => {
    await given.serveEu([stock, receiver(Placed, "mail", () => {}, { lane: "slow" })]);
  });

  itAlerts("its relay lacks one of the application's receivers", ["OwedRelayGone"], async (given) => {
    await given.serveEu();
    given.addTarget("web", { eu: given.open("eu", [stock, receiver(Placed, "mail", () => {})]) });
  });

  itAlerts("its deliveries are orphaned", ["OwedOrphaned"], async (given) => {
    await given.serveEu();
    await place(given.open("eu", [stock, receiver(Placed, "mail", () => {})]));
  });

  itAlerts("a process fires without listing one of its receivers", ["OwedEventsMissed"], async (given) => {
    await given.serveEu([stock, receiver(Placed, "mail", () => {})]);
    await place(given.open("eu", [stock]));
  });

  itAlerts("no process reports it any more", ["OwedOutboxGone"], async (given) => {
    const { eu, stop } = await given.serveEu();
    await stop();
    given.addTarget("main", { us: given.us });
    await place(eu);
  });

  itAlerts("a pause holds its deliveries", ["OwedBehind"], async (given) => {
    const { eu } = await given.serveEu();
    await pause(eu, { receiver: "stock" });
    await given.scrapeFor({ minutes: 1 });
    await place(eu);
  });

  itAlerts("its deliveries are deferred again and again", ["OwedBehind"], async (given) => {
    const defer = () => Promise.reject(new RetryAfter({ minutes: 1 }, { counts: false }));
    const { eu } = await given.serveEu([receiver(Placed, "stock", defer, { giveUpAfter: { days: 1 } })]);
    await place(eu);
  });

  itAlerts("its deliveries die", ["OwedDead"], async (given) => {
    const { eu } = await given.serveEu([receiver(Placed, "stock", () => Promise.reject(new PermanentFailure("no")))]);
    await place(eu);
  });
});

describe("no alert fires when", () => {
  itAlerts("the relay runs in a process that is not scraped", [], async (given) => {
    await place(await given.addEu());
    given.relay({ eu: given.open("eu", [stock]) });
  });

  itAlerts("a new process replaces the old one", [], async (given) => {
    const { stop } = await given.serveEu();
    await stop();
    await given.scrapeFor({ minutes: 1 });
    given.removeTarget("main");
    const eu = given.open("eu", [stock]);
    given.relay({ eu });
    given.addTarget("next", { eu, us: given.us });
  });
});
