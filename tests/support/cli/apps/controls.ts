import { getLogger } from "@logtape/logtape";
import { createOutbox, event, type Outbox, PermanentFailure, receiver, type Storage } from "../../../../mod.ts";
import { ERROR, NAME, TEXT } from "../../control_characters.ts";

export const Noted = event<{ text: string }>(NAME, { key: () => NAME });

/** Has control characters in every name, target, error and log record. */
export default function outbox(storage: Storage): Outbox {
  const options = { lane: NAME, targets: () => [TEXT], backoff: { base: { days: 24 }, cap: { days: 24 } } };
  return createOutbox({
    storage,
    receivers: [
      receiver(Noted, NAME, (payload) => {
        getLogger(["shop", NAME]).info("noted {text} in {payload}", { text: payload.text, payload });
        throw new PermanentFailure(ERROR);
      }, { lane: NAME, ordered: true, onDead: "block" }),
      receiver(Noted, `hooks${NAME}`, () => Promise.reject(new Error(ERROR)), options),
    ],
  });
}
