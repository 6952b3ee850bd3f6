import { type FailureCause, failureCauseOf } from "../../util/failure_policy.ts";

/** A service's errors. Each pattern is tested against the names, codes and messages of an error and its causes. */
export type CauseTable = readonly (readonly [FailureCause, RegExp])[];

/** The errors of sockets, DNS and TLS, as the three runtimes report them. */
const NETWORK: CauseTable = [
  ["unreachable", /\b(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(HOST|NET)(UNREACH|DOWN)|EADDRNOTAVAIL|EMFILE)\b/],
  ["unreachable", /connect ETIMEDOUT|UND_ERR_CONNECT_TIMEOUT|client error \(Connect\)|Unable to connect/],
  ["unreachable", /before secure TLS|\bERR_(TLS|SSL)_|\bCERT_|_CERT\b|\bUNABLE_TO_/],
  ["connectionLost", /\b(ECONNRESET|ECONNABORTED|EPIPE|UND_ERR_SOCKET)\b|connection (closed|reset)/i],
  ["noReply", /\bETIMEDOUT\b|TimeoutError/],
];

/** Looks a client's error up in its service's table, and then among the network errors. */
export function causeIn(table: CauseTable, error: unknown): FailureCause {
  const known = failureCauseOf(error);
  if (known) return known;
  const text = causesOf(error).map(({ name, code, message }) => `${name} ${code} ${message}`).join("\n");
  return [...table, ...NETWORK].find(([, pattern]) => pattern.test(text))?.[0] ?? "unknown";
}

/** The shape of client errors. The clients are not imported, so `instanceof` is unavailable. */
export type ClientError = Readonly<Partial<Record<"name" | "type" | "code" | "message" | "cause", unknown>>>;

/** An error followed by its causes. */
export function causesOf(error: unknown): ClientError[] {
  const chain: ClientError[] = [];
  for (let next = error; next && chain.length < 5; next = (next as ClientError).cause) chain.push(next);
  return chain;
}
