/** What the fetcher asks before it claims for a receiver with targets. */
export interface TargetGate {
  /** Whether deliveries must start in due order, across targets. */
  readonly isStrict: boolean;
  /** Whether a suspension or a limit may hold some of the receiver's targets. */
  holdsAny(receiverKey: string): boolean;
  /** Splits up to `limit` rows among the candidates, preferring earlier ones. Targets that must wait get no entry. */
  quotas(receiverKey: string, candidates: Iterable<string>, limit: number): Promise<Map<string, number>>;
  /** Milliseconds until the target may be claimed: 0 if it may now, Infinity if an attempt must end first. */
  waitMs(receiverKey: string, target: string): number;
}
