/**
 * Counts sequential round trips, connections and statements, with the same result on any machine.
 *
 * Requests are held until the client can do nothing more without a response. Answering all of them is one round trip.
 * The client runs in this process and in virtual time, so a stall expires no cache, batching delay or timeout. Requests
 * reach the server, and responses the client, one at a time and in a fixed order, so nothing races.
 *
 * Work whose connections wait for each other's locks cannot be counted: it hangs.
 * @module
 */
import { VirtualTime } from "../virtual_time.ts";
import { turn, withinHangLimit } from "../wait_for.ts";

/** The client is waiting once nothing has been in transit for this many turns, which outlasts its own waits for a turn. */
const IDLE_TURNS = 8;

/** Work that begins within this much virtual time after a call, such as a throttled notification, is charged to it. */
const BACKGROUND_MS = 250;

export type Counts = readonly [roundTrips: number, connections: number, statements: number];

export interface Cost {
  /** Round trips end when the call resolves. Connections and statements include its background work. */
  readonly counts: Counts;
  /** All requests, including those that share a round trip. */
  readonly requests: number;
  /** A line for each login and statement, and for each request that has neither. */
  readonly trace: string;
}

/** A response that the server has completed, and the client has not yet seen. */
export interface HeldResponse {
  /** The connection or request, for the trace. */
  readonly source: string;
  readonly isLogin: boolean;
  readonly statements: readonly string[];
  deliver(): void;
}

/** Sends a held request to the server. */
export type HeldRequest = () => Promise<HeldResponse>;

/** Holds the traffic between a client and its server. */
export interface Gate {
  /** Whether either the client or the gate has yet to see something that the other has done. */
  isInTransit(): boolean;
  /** Removes and returns the held requests, in a repeatable order. */
  take(): HeldRequest[];
}

/** Puts the process in virtual time until disposed. Traffic passes the gate only during `count`. */
export class LockStepCounter implements Disposable {
  readonly #time = new VirtualTime();
  readonly #gate: Gate;
  #isDisposed = false;

  constructor(gate: Gate) {
    this.#gate = gate;
  }

  /** Runs the work and its background work to their end. */
  async count(work: () => PromiseLike<unknown>): Promise<Cost> {
    const rounds: HeldResponse[][] = [];
    let roundTrips: number | undefined;
    const working = Promise.resolve(work()).finally(() => roundTrips = rounds.length);
    try {
      await withinHangLimit(Promise.all([working, this.#serve(rounds, () => roundTrips !== undefined)]));
    } catch (cause) {
      throw new Error(`The counted work failed with ${cause}, after:\n${traceOf(rounds)}`, { cause });
    }
    const responses = rounds.flat();
    const connections = responses.filter(({ isLogin }) => isLogin).length;
    const statements = responses.flatMap(({ statements }) => statements).length;
    return { counts: [roundTrips!, connections, statements], requests: responses.length, trace: traceOf(rounds) };
  }

  /** Lets virtual time pass between calls. Any requests in that time are charged to the next call. */
  pause(ms: number): Promise<void> {
    return this.#time.pass(ms);
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#time[Symbol.dispose]();
  }

  async #serve(rounds: HeldResponse[][], hasEnded: () => boolean): Promise<void> {
    while (!this.#isDisposed) {
      // A request that follows a zero-delay timer belongs to the same round.
      let requests = await this.#requestsWithin(1);
      if (requests.length === 0) {
        if (!hasEnded()) continue;
        requests = await this.#requestsWithin(BACKGROUND_MS);
        if (requests.length === 0) return;
      }
      const responses: HeldResponse[] = [];
      for (const send of requests) responses.push(await send());
      rounds.push(responses);
      for (const response of responses) {
        response.deliver();
        await this.#untilClientWaits();
      }
    }
  }

  async #requestsWithin(ms: number): Promise<HeldRequest[]> {
    await this.#untilClientWaits();
    await this.#time.pass(ms);
    await this.#untilClientWaits();
    return this.#gate.take();
  }

  async #untilClientWaits(): Promise<void> {
    let idleTurns = 0;
    while (idleTurns < IDLE_TURNS && !this.#isDisposed) {
      await turn();
      idleTurns = this.#gate.isInTransit() ? 0 : idleTurns + 1;
    }
  }
}

function traceOf(rounds: readonly HeldResponse[][]): string {
  return rounds.flatMap((responses, index) =>
    responses.flatMap(({ source, isLogin, statements }) => {
      const lines = statements.length > 0 ? statements : [isLogin ? "(login)" : "(no statement)"];
      return lines.map((line) => `  round ${index + 1}, ${source}: ${line.replace(/\s+/g, " ").trim().slice(0, 140)}`);
    })
  ).join("\n");
}
