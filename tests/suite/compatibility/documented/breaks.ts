/** A deliberate change to something that the baseline's user docs show. */
export interface Break {
  /** A sentence of its entry in CHANGELOG.md, which gives the upgrade step. */
  readonly changelog: string;
  /** What no longer works, each named as the failing check prints it. */
  readonly subjects: readonly string[];
}

/** A break is allowed only where users gain from it. */
export const BREAKS: readonly Break[] = [
  {
    changelog: "Deliveries and messages get 20 attempts instead of 5",
    subjects: ["output of docs/guides/testing.md:48 Test a failure"],
  },
  {
    changelog: "Remove `filterable` from `snsBroker`",
    subjects: ["@owed/outbox/aws snsBroker option filterable"],
  },
  {
    // The docs show only `load`. The check takes the `app` of `createOutbox`, in the same section, for this option.
    changelog: "`relay(args, { app })` is gone.",
    subjects: ["@owed/outbox/relay relay option app"],
  },
];
