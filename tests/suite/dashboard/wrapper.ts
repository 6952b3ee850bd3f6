// A storage wrapper written for release 0.2.0 may list its members one by one, and so lack the later ones.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  consumer,
  deliverPending,
  fireAll,
  handle,
  PermanentFailure,
  receiveMessage,
  receiver,
  type Storage,
} from "../../../mod.ts";
import { fingerprintOf } from "../../../src/operations/shared/fingerprint.ts";
import { testOutbox } from "../../../src/testing/mod.ts";
import type { Backend } from "./backends.ts";
import { clientOf, DISTANT_BACKOFF, openForm, openShop, Placed } from "./fixture.ts";

function without<T extends object>(inner: T, names: string[], replaced: Partial<T> = {}): T {
  return new Proxy(inner, {
    get(_, name) {
      const value = names.includes(String(name)) ? undefined : Reflect.get(name in replaced ? replaced : inner, name);
      return typeof value === "function" ? value.bind(inner) : value;
    },
  });
}

function olderWrapper(storage: Storage, isHidden: boolean): Storage {
  const operations = ["deliveryLog", "erasure", "retryable", "retry", "blocking", "pruneCandidates"];
  return without(storage, ["heartbeats", "targets", "failover"], {
    samples: without(storage.samples!, ["deliveryErrors", "messageErrors", "outcomes"]),
    operations: without(storage.operations, operations),
    inbox: without(storage.inbox, ["deadContent"]),
    migrations: isHidden ? structuredClone(storage.migrations) : storage.migrations,
  });
}

function refuse(): never {
  throw new PermanentFailure("refused");
}

export function wrappedStorageTests(backend: Backend): void {
  describe(`the dashboard on ${backend}, behind a storage wrapper of release 0.2.0`, () => {
    for (const isHidden of [false, true]) {
      const title = isHidden
        ? "says what to forward if the wrapper copies its migrations"
        : "has all its pages and actions";
      it(title, async () => {
        const receivers = [
          receiver(Placed, "hooks", refuse, { targets: () => ["acme"] }),
          receiver(Placed, "mail", () => Promise.reject(new Error("bounced")), { backoff: DISTANT_BACKOFF }),
          receiver(Placed, "ship", refuse, { ordered: true, onDead: "block" }),
        ];
        await using shop = await openShop(backend, receivers);
        const [id] = await fireAll(shop.outbox, [Placed({ id: "a" }), Placed({ id: "b" })]);
        await deliverPending(shop.outbox);
        const { storage } = shop.outbox;
        const billing = consumer("billing", { storage, handlers: { orders: handle(Placed, refuse) } });
        const body = new TextEncoder().encode(JSON.stringify({ event_id: "m1", version: 1, payload: { id: "a" } }));
        await receiveMessage(billing, { topic: "orders", id: "m1", key: null, headers: {}, body });

        await using outbox = testOutbox({ storage: olderWrapper(storage, isHidden), receivers });
        const { get, read } = clientOf(outbox, { authorize: () => ({ actor: "ops" }) });
        const pages = {
          overview: /1 parked or dead message .* Failed 2 .* Dead 4 .* mail Failing/,
          "receiver&key=hooks": /acme .* Dead hooks 2 deliveries/,
          "receiver&key=ship": /Blocked keys/,
          failures: /Dead hooks 2 deliveries .* Failed mail 2 deliveries .* bounced .* Dead billing 1 message/,
          "events&key=unknown": /No events found/,
          [`event&id=${id}`]: /Attempt 1 failed/,
          [`flow&id=${id}`]: /hooks: dead/,
          "delivery&id=1": /Attempt 1 failed/,
          "delivery&id=3": /This delivery blocks the key a /,
          "message&id=m1": /Withheld: no event declared here/,
          workers: /No heartbeats/,
          deliveries: /hooks/,
          targets: /acme/,
          "retry&receiver=mail": /2 deliveries/,
          "erase&key=a": /Erase 4 records/,
        };
        const lacking = ["deliveries", "targets", "retry&receiver=mail", "erase&key=a"];
        const placeholders = {
          overview: /1 parked or dead message .* Failed 2 .* Dead 4 .* forward samples\.outcomes .* mail Failing/,
          "receiver&key=hooks":
            /forward samples\.outcomes .* forward operations\.deliveryLog .* Dead hooks 2 deliveries/,
          "message&id=m1": /inbox\.deadContent; forward it/,
          workers: /forward heartbeats/,
        };
        for (const [query, expected] of Object.entries({ ...pages, ...isHidden && placeholders })) {
          if (isHidden && lacking.includes(query)) {
            assert.match(await read(query, 400), /lacks operations\.\w+.*forward/);
          } else assert.match(await read(query), expected);
        }
        assert.equal((await get("search&q=a")).headers.get("location"), "?page=events&key=a");

        const fingerprint = fingerprintOf("PermanentFailure: refused");
        const actions = {
          "pause&receiver=mail": /Paused 1 receiver/,
          "resume&receiver=mail": /Resumed 1 receiver/,
          "cancel&receiver=mail": /Cancelled 2 deliveries/,
          [`requeue&receiver=hooks&fingerprint=${fingerprint}`]: /Requeued 2 deliveries/,
          "unblock&receiver=ship&key=a": /Skipped 1 dead delivery/,
          [`discard&consumer=billing&fingerprint=${fingerprint}`]: /Discarded 1 message/,
        };
        for (const [query, notice] of Object.entries(actions)) {
          assert.match(await (await openForm(outbox, query))(), notice);
        }
      });
    }
  });
}
