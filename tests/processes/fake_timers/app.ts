// An application's test, which installs fake timers before or after it loads the library.
import process from "node:process";
import { DatabaseSync } from "node:sqlite";
import FakeTimers from "@sinonjs/fake-timers";

const [order, path, faked] = process.argv.slice(2);
const load = () =>
  Promise.all([import("../../../mod.ts"), import("../../../src/sqlite.ts"), import("../../../src/testing/mod.ts")]);

if (order === "after") await load();
const clock = FakeTimers.install({ now: Date.now(), toNotFake: faked === "all" ? [] : ["performance"] });
const [{ event, fire, receiver }, { sqliteStorage }, { drainOutbox, testOutbox }] = await load();

const OrderPlaced = event<{ orderId: number }>("orders.placed");
// Blocks for long enough that the library yields to the event loop.
const work = () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120);
const remind = receiver(OrderPlaced, "remind", work, { due: { hours: 1 } });
const outbox = testOutbox({ storage: sqliteStorage(() => new DatabaseSync(path!)), receivers: [remind] });
await outbox.storage.migrate();
await outbox.transaction((tx) => fire(tx, OrderPlaced({ orderId: 1 })));
const early = await drainOutbox(outbox);
clock.tick(3_600_000);
const due = await drainOutbox(outbox);
await outbox.close();
clock.uninstall();
console.log(JSON.stringify({ early, due }));
