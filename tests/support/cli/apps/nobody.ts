import { createOutbox, type Outbox, type Storage } from "../../../../mod.ts";

/** An outbox without receivers. */
export default function outbox(storage: Storage): Outbox {
  return createOutbox({ storage, receivers: [] });
}
