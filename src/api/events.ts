/**
 * Declare and fire events, and say who caused them.
 *
 * @category Events
 * @module
 */
export { anyEvent } from "../declaration/event.ts";
export { fireAll } from "../firing/fire.ts";
export { attributed, causedBy, currentScope, suppressed } from "../firing/scope.ts";

export type { Join, TransactionOptions } from "../core.ts";
export type { AnyEvent, AnyEventDefinition, EventInstance, EventOptions } from "../declaration/event.ts";
export type { Json, JsonOf, NotJson } from "../declaration/json.ts";
export type { Retention, StoredRetention } from "../declaration/retention.ts";
export type { InputOf, OutputOf, SchemaIssue, SchemaResult, StandardSchema } from "../declaration/schema.ts";
export type { FireInto } from "../firing/fire.ts";
export type { FireAllOptions, FireOptions } from "../firing/options.ts";
export type { Attribution, Scope, SuppressedOptions } from "../firing/scope.ts";
export type { Duration } from "../util/duration.ts";
export type { Instant, InstantLike } from "../util/instant.ts";
