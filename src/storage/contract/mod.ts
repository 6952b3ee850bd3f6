/** The types of the {@linkcode Storage} contract. */
export type * from "./storage.ts";
export type * from "./operations.ts";
export type * from "./inbox.ts";
export type * from "./ordered.ts";
export type * from "./records.ts";
export type * from "./samples.ts";
export type * from "./settlement.ts";
export type * from "./states.ts";
export type * from "./limits.ts";
export type * from "./failures.ts";
export type * from "./heartbeats.ts";
export type * from "./pauses.ts";
export type * from "./targets.ts";
export type * from "./backlog.ts";
export type * from "./event_log.ts";
export type * from "./delivery_log.ts";
export type * from "./erasure.ts";
