import { createOutbox, type Outbox, receiver, type Storage } from "../../../../mod.ts";
import { Noted } from "./function.ts";

/** An application with one scheduled receiver. */
export default function outbox(storage: Storage): Outbox {
  return createOutbox({ storage, receivers: [receiver(Noted, "remind", () => {}, { due: { days: 30 } })] });
}
