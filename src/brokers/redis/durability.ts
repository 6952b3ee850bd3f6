import type { LossGuard, LossRisk } from "../shared/loss_guard.ts";
import { isDenied } from "./causes.ts";
import { callWithTimeout, describeRedisError, type RedisClient, textOf } from "./client.ts";
import { countLiveReplicas } from "./cluster.ts";
import { fieldOf, isWorking, onlineReplicas } from "./info.ts";
import { isSingleConnection, usesSentinel } from "./ioredis.ts";

/** Every Sentinel subscribes to this channel on the servers that it monitors. */
const SENTINEL_CHANNEL = "__sentinel__:hello";

const UNKNOWN_CLUSTER_CLIENT: LossRisk = {
  reason: "it is a Redis Cluster, where this client cannot wait for a replica",
  remedy: "pass an ioredis Cluster itself, without a wrapper",
  harmless: "if the service is durable in its own way",
};

/** Reads from `INFO` whether a server keeps what it confirms. */
export class DurabilityCheck {
  readonly #guard: LossGuard;

  constructor(guard: LossGuard) {
    this.#guard = guard;
  }

  /**
   * Checks the server that has a stream.
   *
   * @returns how many replicas writes must wait for
   * @throws {BrokerUnavailable} if it can lose messages
   */
  async run(server: RedisClient): Promise<number> {
    if (this.#guard.acceptsLoss) return 0;
    const reply = await this.#ask(server, "INFO");
    if (reply === undefined) return usesSentinel(server) ? 1 : 0;
    const info = textOf(reply);
    const isClustered = fieldOf(info, "cluster_enabled") === "1";
    if (isClustered && !isSingleConnection(server)) this.#guard.refuse(UNKNOWN_CLUSTER_CLIENT);
    // A former primary rejects the write, which makes the broker look for the new one.
    if (fieldOf(info, "role") === "slave") return usesSentinel(server) ? 1 : 0;
    const replicas = onlineReplicas(info);
    this.#guard.refuse(this.#evictionRisk(info) ?? (replicas.some(isWorking) ? undefined : this.#restartRisk(info)));
    if (isClustered) return await this.#countSuccessors(server, info);
    // A replica that lags is waited for too, because it may be cut off from this primary and about to replace it. Once
    // the primary has dropped its replicas, only a Sentinel shows that there may be any.
    return replicas.length > 0 || await this.#hasSentinel(server, info) ? 1 : 0;
  }

  /**
   * A cluster may promote any replica, even one that is not connected, and its others may be cut off with the primary.
   * A replica that is getting a full copy is left out, because it acknowledges nothing until it has that.
   */
  async #countSuccessors(server: RedisClient, info: string): Promise<number> {
    const online = onlineReplicas(info);
    const nodes = await this.#ask(server, "CLUSTER", "NODES");
    if (nodes === undefined) return online.length;
    const copying = (info.match(/^slave\d+:/gm)?.length ?? 0) - online.length;
    // A new replica can connect before the cluster lists it.
    return Math.max(countLiveReplicas(textOf(nodes)) - copying, online.filter(isWorking).length);
  }

  /** The server is asked too, because a wrapper or proxy hides that Sentinel has chosen it. */
  async #hasSentinel(server: RedisClient, info: string): Promise<boolean> {
    if (usesSentinel(server)) return true;
    if (Number(fieldOf(info, "pubsub_channels") ?? 0) === 0) return false;
    const reply = await this.#ask(server, "PUBSUB", "NUMSUB", SENTINEL_CHANNEL);
    return Array.isArray(reply) && Number(reply[1]) > 0;
  }

  /** Returns undefined if the command is denied. */
  async #ask(server: RedisClient, command: string, ...args: string[]): Promise<unknown> {
    try {
      return await callWithTimeout(server, command, ...args);
    } catch (error) {
      if (!isDenied(error)) throw error;
      this.#guard.skip(`read ${[command, ...args].join(" ")}`, describeRedisError(error));
      return undefined;
    }
  }

  /** The `volatile` policies evict only keys with an expiry, which streams do not get. */
  #evictionRisk(info: string): LossRisk | undefined {
    const policy = this.#settingOf(info, "maxmemory_policy");
    if (!policy?.startsWith("allkeys") || fieldOf(info, "maxmemory") === "0") return undefined;
    return { reason: `its maxmemory-policy ${policy} evicts whole streams`, remedy: "set maxmemory-policy noeviction" };
  }

  #restartRisk(info: string): LossRisk | undefined {
    if (this.#settingOf(info, "aof_enabled") !== "0") return undefined;
    return {
      reason: "it has neither an append-only file nor a working replica",
      remedy: "run CONFIG SET appendonly yes on the live server, and only then add that setting to its " +
        "configuration, which by itself would erase the data at a restart. On a managed service without such a file, " +
        "add a replica",
      harmless: "if the service is durable in its own way",
    };
  }

  /** Hosted services and proxies leave fields out. */
  #settingOf(info: string, name: string): string | undefined {
    const value = fieldOf(info, name);
    if (value === undefined) this.#guard.skip(`read ${name}`, "INFO lacks it");
    return value;
  }
}
