/** An application with every kind of unfinished work, for testing docs/operations/staging.md on each database. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { promisify } from "node:util";
import {
  type Broker,
  consumer,
  createOutbox,
  deliverPending,
  deliverTask,
  event,
  fire,
  handle,
  listDeliveries,
  listPauses,
  listWorkers,
  pause,
  PermanentFailure,
  publish,
  receiveMessage,
  type Receiver,
  receiver,
  replayEvents,
  replayMessages,
  requeueDead,
  resume,
  RetryAfter,
  retryParked,
  type Storage,
  type TaskMessage,
} from "../../mod.ts";
import { writeExample } from "../support/doc_module.ts";
import { root } from "../support/doc_pages.ts";
import { NODE_FLAGS, runtimePath, thisRuntime } from "../support/processes.ts";
import { startRelay } from "../support/relay.ts";
import { readText } from "../support/source_files.ts";
import { waitFor } from "../support/wait_for.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";

const PAGE = "docs/operations/staging.md";
const Placed = event<string>("orders.placed");
/** What a copy sends without an operator's help. */
const AUTOMATIC = ["broker", "claimed", "parked message", "retrying", "scheduled", "task", "webhook"];
const RECEIVERS = ["broker", "claimed", "dead", "paused", "retrying", "scheduled", "task", "webhook"];

/** Runs the page's shell block that contains `text`. Returns the schema or prefix that it sets. */
export async function runSteps(text: string, env: Record<string, string>): Promise<string> {
  const blocks = [...readText(PAGE).matchAll(/^```sh\n(.+?)^```$/gms)].map(([, block]) => block!);
  const steps = blocks.find((block) => block.includes(text));
  assert.ok(steps, text);
  using example = writeExample(PAGE);
  // The page's storage is for Postgres. On the other databases, the command builds one from the variables.
  const outbox = text === "OWED_PREFIX"
    ? "export default (storage) => createOutbox({ storage, receivers: [] });"
    : 'import { storage } from "./example.ts"; export default createOutbox({ storage, receivers: [] });';
  writeFileSync(join(example.folder, "outbox.ts"), `import { createOutbox } from "../../mod.ts"; ${outbox}`);
  const flags = { deno: ["run", "-A"], bun: [], node: NODE_FLAGS }[thisRuntime].join(" ");
  const script = `
    owed() { "${runtimePath(thisRuntime)}" ${flags} "${join(root, "relay.ts")}" "$@" >&2; }
    ${steps}
    printf %s "$OWED_SCHEMA$OWED_PREFIX"`;
  const options = { cwd: example.folder, env: { ...process.env, ...env } };
  return (await promisify(execFile)("bash", ["-ec", script], options)).stdout;
}

/** Each receiver and topic is named after the state in which `leaveUnfinished` leaves its work. */
export class Shop {
  readonly outbox;
  readonly #billing;
  readonly #tasks: TaskMessage[] = [];
  readonly #sent: string[] = [];
  #isFailing = false;

  constructor(storage: Storage, moreReceivers: readonly Receiver[] = []) {
    const send = (name: string, error = new Error("down")) => () => {
      if (this.#isFailing) return Promise.reject(error);
      this.#sent.push(name);
      return Promise.resolve();
    };
    const broker = (name: string): Broker => ({ name, sendsToTargets: name === "webhook", send: send(name) });
    this.outbox = createOutbox({
      storage,
      tasks: { enqueue: (message) => Promise.resolve(void this.#tasks.push(message)) },
      receivers: [
        receiver(Placed, "scheduled", send("scheduled"), { due: { hours: 1 } }),
        receiver(Placed, "retrying", send("retrying", new RetryAfter({ hours: 1 }))),
        receiver(Placed, "dead", send("dead", new PermanentFailure("refused"))),
        receiver(Placed, "task", send("task"), { site: "task", lease: { hours: 1 } }),
        ...["claimed", "paused"].map((name) => receiver(Placed, name, send(name))),
        publish(broker("broker"), Placed, { receiverKey: "broker" }),
        publish(broker("webhook"), Placed, { receiverKey: "webhook", targets: () => ["acme"] }),
        // A relay on this lane writes heartbeats, and leaves the deliveries to the test.
        receiver(event("orders.archived"), "idle", send("idle"), { lane: "idle" }),
        ...moreReceivers,
      ],
    });
    this.#billing = consumer("billing", {
      outbox: this.outbox,
      handlers: {
        parked: handle(Placed, send("parked message", new RetryAfter({ milliseconds: 1 }))),
        dead: handle(Placed, send("dead message", new PermanentFailure("refused"))),
      },
    });
  }

  /** Returns the event's id, and a relay that has written a heartbeat. */
  async leaveUnfinished(): Promise<AsyncDisposable & { eventId: string }> {
    const { outbox } = this;
    await outbox.storage.migrate();
    await pause(outbox, { receiver: "paused" });
    const eventId = (await outbox.transaction((tx) => fire(tx, Placed("old"))))!;
    await backendOf(outbox.storage).claimOnly({
      worker: "busy",
      receivers: [{ key: "claimed", leaseMs: 3_600_000 }],
      only: { eventIds: [eventId] },
    });
    this.#isFailing = true;
    await deliverPending(outbox, { limit: 100 });
    for (const topic of ["parked", "dead"]) await this.#consume(topic);
    this.#isFailing = false;
    assert.deepEqual(await this.#statuses(), {
      broker: "failed",
      claimed: "claimed",
      dead: "dead",
      paused: "pending",
      retrying: "failed",
      scheduled: "scheduled",
      task: "claimed",
      webhook: "failed",
    });
    const relay = await startRelay(outbox, { lane: "idle" });
    await waitFor(async () => (await listWorkers(outbox))!.length === 1, { what: "a heartbeat" });
    return { ...relay, eventId };
  }

  /** Asserts that all the unfinished work is here, and gets sent. */
  async assertSendsOldWork(eventId: string): Promise<void> {
    assert.equal((await listWorkers(this.outbox))!.length, 1);
    assert.deepEqual(await this.deliver(), AUTOMATIC);
    await this.#recover(eventId);
    assert.deepEqual(await this.deliver(), [...RECEIVERS, "dead message"].sort());
  }

  async assertSendsOnlyNewWork(eventId: string): Promise<void> {
    assert.deepEqual(await listWorkers(this.outbox), []);
    assert.deepEqual(await listPauses(this.outbox), []);
    assert.deepEqual(await this.#statuses(), {});
    await this.#recover(eventId);
    assert.deepEqual(await this.deliver(), []);

    await this.outbox.transaction((tx) => fire(tx, Placed("new")));
    await this.#consume("parked");
    assert.deepEqual(await this.deliver(), [...RECEIVERS, "parked message"].sort());
  }

  /** Runs what is due by tomorrow. Returns what was sent since the last call. */
  async deliver(): Promise<string[]> {
    await deliverPending(this.outbox, { now: new Date(Date.now() + 86_400_000) });
    for (const task of this.#tasks.splice(0)) await deliverTask(this.outbox, task);
    await retryParked(this.#billing);
    return this.#sent.splice(0).sort();
  }

  async #recover(eventId: string): Promise<void> {
    await resume(this.outbox, { receiver: "paused" });
    await requeueDead(this.outbox);
    await replayEvents(this.outbox, [eventId]);
    await replayMessages(this.outbox);
  }

  async #statuses(): Promise<Record<string, string>> {
    const { deliveries } = await listDeliveries(this.outbox);
    return Object.fromEntries(deliveries.map(({ receiverKey, status }) => [receiverKey, status]));
  }

  async #consume(topic: string): Promise<void> {
    const body = new TextEncoder().encode(JSON.stringify({ event_id: crypto.randomUUID(), version: 1, payload: "1" }));
    await receiveMessage(this.#billing, { topic, id: null, key: null, headers: {}, body });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.outbox.close();
  }
}
