import { createOutbox, event, type Outbox, PermanentFailure, receiver, type Storage } from "../../../../mod.ts";

export const Stepped = event<{ key: string; n: number }>("cli.stepped", { key: ({ key }) => key });

/** An ordered receiver whose first delivery per key dies and blocks the key, plus an unordered receiver. */
export default function outbox(storage: Storage): Outbox {
  return createOutbox({
    storage,
    receivers: [
      receiver(Stepped, "walk", ({ n }) => {
        if (n === 1) throw new PermanentFailure("never");
      }, { ordered: true, onDead: "block" }),
      receiver(Stepped, "plain", () => {}),
    ],
  });
}
