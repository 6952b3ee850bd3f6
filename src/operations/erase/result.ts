/** What `erase` did. Rows that an earlier call finished are not counted again. */
export interface Erased {
  /** Events erased. */
  readonly events: number;
  /** Their deliveries, in any status. */
  readonly deliveries: number;
  /** Deliveries that were owed, dead or orphaned, and are now cancelled. */
  readonly cancelled: number;
  /** Deliveries, messages and ranks that are in use and not erased yet. Erase again until this is 0. */
  readonly running: number;
  /** Stored messages and ranks, counted once for each consumer. */
  readonly messages: number;
  /** Events that the selected ones caused, and that are not erased. Their payloads may hold the same data. */
  readonly causedEventIds: string[];
  /**
   * What owed's tables still hold, or would hold after a dry run. The erasure is complete if this is empty. Each row
   * that holds the key or actor as a whole word is listed. A number of up to eight digits, or a value of up to two
   * characters, is found only where it is a whole key, actor, correlation id, dedupe key or target.
   */
  readonly remaining: {
    /**
     * - `newEvents`, `newMessages`: they match, but arrived during the erasure or after its preview. Erase again.
     * - `running`: the rows that {@linkcode Erased.running} counts.
     * - `key`, `actor`, `correlationId`, `target`, `text`: other events that hold it there. `text` stands for payloads,
     *   errors and all other columns. They may be other people's events, so look at them before you erase them.
     * - `messages`: other stored messages and ranks that hold it.
     * - `messageIds`: ids that hold it. They are kept until the inbox is pruned.
     * - `pausedTargets`: targets whose name holds it. Resume them, and erase again.
     * - `pauses`: ended pauses of such targets, and pauses whose reason or actor holds it.
     * - `heartbeats`: relays that report such a target as suspended or waiting.
     */
    readonly kind:
      | "newEvents"
      | "newMessages"
      | "running"
      | "key"
      | "actor"
      | "correlationId"
      | "target"
      | "text"
      | "messages"
      | "messageIds"
      | "pausedTargets"
      | "pauses"
      | "heartbeats";
    /** How many there are. */
    readonly count: number;
    /** What they are and what to do, to show to an operator. It does not quote the key or actor. */
    readonly description: string;
    /** Pass these to `erase` to erase them. Empty if that would not help. */
    readonly eventIds: string[];
    /** The ids of the stored messages concerned. */
    readonly messageIds: string[];
    /** The paused targets, masked. Pass each to `resume`. */
    readonly targets: { readonly receiver: string; readonly target: string }[];
  }[];
  /** The places that were not searched and may hold copies, as phrases to show to an operator. */
  readonly unreachable: string[];
}
