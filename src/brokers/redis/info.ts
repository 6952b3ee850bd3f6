// Reads the reply to INFO.
import { WAIT_TIMEOUT_MS } from "./durable_writer.ts";

export function fieldOf(info: string, name: string): string | undefined {
  return new RegExp(`^${name}:(.*)`, "m").exec(info)?.[1];
}

/** The lines of the replicas that have finished their first synchronization. */
export function onlineReplicas(info: string): string[] {
  return info.match(/^slave\d+:.*\bstate=online\b.*/gm) ?? [];
}

/** A frozen replica stays `online` for a minute. Its `lag` is the seconds since it last reported, normally 0 or 1. */
export function isWorking(replica: string): boolean {
  return Number(/\blag=(\d+)/.exec(replica)?.[1] ?? 0) * 1000 < WAIT_TIMEOUT_MS;
}
