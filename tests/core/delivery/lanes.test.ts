import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Core } from "../../../src/core.ts";
import { event } from "../../../src/declaration/event.ts";
import { receiver } from "../../../src/declaration/receiver.ts";
import { buildRegistry } from "../../../src/declaration/registry.ts";
import { lanesOf, receiversOf, requireLane } from "../../../src/delivery/lanes.ts";
import { Suspensions } from "../../../src/delivery/breaker/suspensions.ts";
import type { ClaimRequest } from "../../../src/storage/contract/backend.ts";
import { claimed, coreOf } from "./given.ts";
import { DeliveryPipeline } from "../../../src/delivery/pipeline.ts";

const placed = event("orders.placed");
const plain = receiver(placed, "stock", () => {});
const mail = receiver(placed, "mail", () => {}, { lane: "mail" });
const sms = receiver(placed, "sms", () => {}, { lane: "phone", lease: { minutes: 9 } });
const veto = receiver(placed, "veto", () => {}, { mode: "inline" });

function given(...receivers: Parameters<typeof buildRegistry>[0][number][]) {
  const asked: [keys: string[], limit: number][] = [];
  const claim = (request: ClaimRequest) => {
    asked.push([request.receivers.map(({ key }) => key), request.limit]);
    return Promise.resolve(request.receivers.map(({ key }, i) => claimed(i, { receiverKey: key })));
  };
  const core: Core = { ...coreOf({ claim }), registry: buildRegistry(receivers, []) };
  const clock = { now: 0 };
  const suspensions = new Suspensions(() => clock.now);
  const due = async (lane: string | null) => {
    using pipeline = new DeliveryPipeline(core, {
      worker: "w",
      concurrency: 1,
      receivers: receiversOf(core.registry, lane),
      suspensions,
    });
    const { rows } = await pipeline.claim(100);
    return [asked.splice(0), rows.map(({ receiverKey }) => receiverKey)];
  };
  return { core, clock, suspensions, due };
}

describe("lanes", () => {
  it("include the declared lanes and the default", () => {
    assert.deepEqual(lanesOf(given(sms, plain, mail).core.registry), ["default", "mail", "phone"]);
    assert.deepEqual(lanesOf(given(mail).core.registry), ["default", "mail"]);
    assert.deepEqual(lanesOf(given().core.registry), ["default"]);
  });

  it("have the keys of their durable receivers", () => {
    const { core } = given(plain, mail, sms, veto);
    assert.deepEqual(["default", "mail", null].map((lane) => receiversOf(core.registry, lane)), [
      ["stock"],
      ["mail"],
      ["stock", "mail", "sms"],
    ]);
  });

  it("reject an unknown lane and list the declared ones", () => {
    const { core } = given(plain, mail, sms);
    for (const lane of ["mial", "", "Mail"]) {
      assert.throws(() => requireLane(core.registry, lane), {
        name: "RangeError",
        message:
          `Cannot serve lane "${lane}": no listed receiver declares it. Use one of these lanes: default, mail, phone`,
      });
    }
    for (const lane of [null, "default", "mail"]) requireLane(core.registry, lane);
    requireLane(given().core.registry, "default");
  });

  it("a lane without a receiver of its own claims nothing, not everything", async () => {
    assert.deepEqual(await given(mail).due("default"), [[], []]);
  });

  it("a suspended lane is not claimed from", async () => {
    const { suspensions, due } = given(plain, mail, sms);
    suspensions.suspend("mail", 10);
    assert.deepEqual(await due("mail"), [[], []]);
    assert.deepEqual(await due(null), [[[["stock", "sms"], 100]], ["stock", "sms"]]);
  });

  it("a lane claims one row when its pause ends", async () => {
    const { clock, suspensions, due } = given(plain, mail);
    suspensions.suspend("mail", 10);
    clock.now = 10;
    assert.deepEqual(await due("mail"), [[[["mail"], 1]], ["mail"]]);
    assert.deepEqual(await due(null), [[[["stock"], 50], [["mail"], 1]], ["stock", "mail"]]);
    suspensions.startProbe("mail");
    assert.deepEqual(await due(null), [[[["stock"], 100]], ["stock"]]);
  });
});
