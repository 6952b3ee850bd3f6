import type { ErasureQueries } from "./erasure.ts";
import type { InboxQueries } from "./inbox.ts";
import type { OperationQueries } from "./operations.ts";
import type { OutboxQueries } from "./outbox.ts";
import type { RelayQueries } from "./relay.ts";
import type { SampleQueries } from "./samples.ts";

/** All queries that a backend must implement. */
export interface Queries
  extends OutboxQueries, OperationQueries, SampleQueries, ErasureQueries, RelayQueries, InboxQueries {}

/** The name of a query. */
export type QueryName = keyof Queries;
