/** What outlives the shop's processes: its queues, its partners, and the record of what its handlers did. */
import type { OutgoingMessage, TaskMessage } from "../../../mod.ts";
import { Queue } from "./queue.ts";

/** What each order is owed to: a receiver's key, and its target if it has one. */
export const RECEIVERS = ["mail", "books", "report", "sync", "hooks a", "hooks b", "publish", "encode", "crm"] as const;
/** `billing` is the consumer, and `points` a receiver that a later release adds. */
export type Handler = typeof RECEIVERS[number] | "billing" | "points";
/** These write a row to `entries` in the transaction that records their success. */
export const TRANSACTIONAL: readonly Handler[] = ["books", "billing"];

/** Fewer than the default, so that an incident need not wait hours for a failing delivery to be dead. */
export const MAX_ATTEMPTS = 5;

export const PROBES = ["/livez", "/readyz"] as const;
export type Probe = typeof PROBES[number];

export type Order = {
  readonly id: number;
  /** The ordering key. */
  readonly customer: string;
  /** How long handlers take, if they are slow. */
  readonly takesMs?: Partial<Record<Handler, number>>;
  /** The handler that throws for this order while `hasBug` is set. */
  readonly fails?: Handler;
  /** The message of that error. */
  readonly error?: string;
  /** The handler that kills its process for this order while `hasBug` is set. */
  readonly crashes?: Handler;
  /** Whether its transactions meet a stale statement on every call while `hasBug` is set. */
  readonly isStale?: boolean;
};

export interface Call {
  readonly startedAt: number;
  endedAt?: number;
  readonly process: { readonly killedAt: number | undefined };
  state: "running" | "returned" | "threw";
  /** Whether it ran in a call of `deliverTask` that rejected. */
  isRejectedTask?: boolean;
}

/** What one handler owes for one order. */
export interface Work {
  readonly order: Order;
  readonly handler: Handler;
  readonly dueAt: number;
  readonly calls: Call[];
}

export function isDone({ calls }: Work): boolean {
  return calls.some(({ state }) => state === "returned");
}

/** Whether the work fails through its own fault. */
export function isBad({ order, handler }: Work): boolean {
  return handler === (order.fails ?? order.crashes);
}

export function isOrdered({ handler }: Work): boolean {
  return handler === "sync" || handler === "publish";
}

/** The name of the receiver or consumer. */
export function ownerOf({ handler }: Work): string {
  return handler.split(" ")[0]!;
}

export function nameOf({ handler, order }: Work): string {
  return `${handler} of order ${order.id}`;
}

export class World {
  readonly messages: Queue<OutgoingMessage> = new Queue();
  readonly tasks: Queue<TaskMessage> = new Queue();
  /** The handlers whose partner or broker is down. */
  readonly down: Set<Handler> = new Set();
  /** The handlers whose partner does not answer. */
  readonly hung: Set<Handler> = new Set();
  /** Whether the broker refuses new subscriptions, which ends `runConsumer`. */
  refusesSubscriptions = false;
  hasBug = false;
  /** When processes were killed. */
  readonly kills: number[] = [];
  /** Workers that ended by themselves, and orders that could not be placed. */
  readonly failures: { readonly of: "worker" | "order"; readonly error: unknown }[] = [];
  readonly #work = new Map<string, Work>();

  get work(): Work[] {
    return [...this.#work.values()];
  }

  /** Finds the record, or starts it. A handler can run before the process that fired learns of its commit. */
  owe(order: Order, handler: Handler): Work {
    const key = `${order.id} ${handler}`;
    if (!this.#work.has(key)) this.#work.set(key, { order, handler, dueAt: Date.now(), calls: [] });
    return this.#work.get(key)!;
  }

  /** Clears the record for the next incident. */
  forget(): void {
    this.#work.clear();
    this.failures.length = 0;
    this.kills.length = 0;
  }
}
