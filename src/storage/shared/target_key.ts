import { createHash } from "node:crypto";

/** A target's `target_digest` in hexadecimal; empty for a row without a target. */
export function targetDigest(target: string): string {
  return target === "" ? "" : createHash("sha256").update(target).digest("hex");
}

/** Names a target's limit record and pause. Hashed, because index entries are limited in size. */
export function targetKey(receiverKey: string, target: string): string {
  return `${receiverKey}#${targetDigest(target)}`;
}
