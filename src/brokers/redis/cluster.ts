import { Buffer } from "node:buffer";
import { withFailureCause } from "../../util/failure_policy.ts";
import { callWithTimeout, type RedisClient, textOf } from "./client.ts";
import { keyPrefixOf, primaryOfSlot, PUBLISHER_SCRIPT } from "./ioredis.ts";

// On its way, the client adds its keyPrefix, and learns from any redirection which node has the key.
const FULL_KEY = `${PUBLISHER_SCRIPT}
return KEYS[1]`;

const SLOTS = 16384;

/** Where a stream's messages are written. */
export interface StreamLocation {
  readonly server: RedisClient;
  /** The stream's name, as `server` takes it. */
  readonly key: string;
}

/**
 * Finds a cluster client's connection to the primary that has a stream. `WAIT` covers only the writes of its own
 * connection, and the cluster client would send it to any node. A pipeline is no help, because ioredis redirects its
 * writes without its `WAIT`.
 */
export async function locateStream(cluster: RedisClient, stream: string): Promise<StreamLocation> {
  const key = textOf(await callWithTimeout(cluster, "EVAL", FULL_KEY, "1", stream));
  const server = primaryOfSlot(cluster, slotOf(key));
  if (server === undefined) {
    throw withFailureCause(new Error(`no connection to the primary that has "${stream}"`), "unreachable");
  }
  const prefix = keyPrefixOf(server);
  if (!key.startsWith(prefix)) {
    throw withFailureCause(new Error("keyPrefix and redisOptions.keyPrefix differ; set only one"), "misconfigured");
  }
  return { server, key: key.slice(prefix.length) };
}

/** The CRC16 (XMODEM) of the key or its hash tag, as the Redis Cluster specification defines it. */
export function slotOf(key: string): number {
  const tag = /^[^{]*\{([^}]+)\}/.exec(key)?.[1];
  let crc = 0;
  for (const byte of Buffer.from(tag ?? key)) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; bit++) crc = (crc << 1 ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff;
  }
  return crc % SLOTS;
}

/**
 * Counts the replicas that could replace the node that gave this reply to `CLUSTER NODES`. Only a majority can
 * flag a node as `fail`, so a primary that is cut off goes on listing its replicas. `noaddr` means that a new node has
 * taken the address, and Redis never flags the old one as `fail` after that.
 */
export function countLiveReplicas(clusterNodes: string): number {
  const nodes = clusterNodes.trim().split("\n").map((line) => {
    const [id, , flags = "", primary] = line.split(" ");
    return { id, flags: flags.split(","), primary };
  });
  const myself = nodes.find(({ flags }) => flags.includes("myself"));
  const replicas = nodes.filter(({ primary }) => primary === myself?.id);
  return replicas.filter(({ flags }) => !flags.includes("fail") && !flags.includes("noaddr")).length;
}
