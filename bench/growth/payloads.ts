/** Work on payloads and schemas, for which the database makes no difference. */
import { type } from "arktype";
import * as v from "valibot";
import { z } from "zod";
import {
  type AnyEventDefinition,
  catalogue,
  compareCatalogues,
  deliverPending,
  event,
  fire,
  fireAll,
  publish,
  receiver,
  renderCatalogue,
} from "../../mod.ts";
import { verifyWebhook, webhookBroker } from "../../src/brokers/webhook/mod.ts";
import { listOf, type Setting, type Timed, type Workload } from "./workload.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";
import { lookupQueries } from "../../src/operations/inspect/lookup_queries.ts";

type Schema = NonNullable<AnyEventDefinition["schema"]>;

const SECRET = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwMfKQ9r8G";
const line = z.object({ sku: z.string(), quantity: z.number() });
const linesOf = (size: number) => listOf(size, (n) => ({ sku: `sku-${n}`, quantity: n, cost: 7 }));

/** Times one fire of lines with an undeclared `cost`, and counts the stored lines that lack it. */
function removing(what: string, schema: Schema): Workload {
  return {
    name: `undeclared fields, ${what}`,
    unit: "objects",
    sizes: [500, 10_000],
    prepare(size, { outboxOf, db }) {
      const Ordered = event("bench.ordered", { schema });
      const outbox = outboxOf([], [Ordered]);
      const lines = linesOf(size);
      return async () => {
        await outbox.transaction((tx) => fire(tx, Ordered({ lines })));
        const [stored] = await backendOf(db.storage).queries(lookupQueries).latestEvents(1);
        return stored!.payload.match(/\{"sku":"[\w-]+","quantity":\d+\}/g)!.length;
      };
    },
  };
}

/** Publishes events to a webhook whose `fetch` verifies each request, and returns the bodies' lines. */
async function webhooks({ outboxOf }: Setting, events: number, lines: number): Promise<Timed> {
  const Ordered = event("bench.ordered", { topic: "orders", schema: z.object({ lines: z.array(line) }) });
  let verified = 0;
  const fetch = async (url: URL | RequestInfo, init?: RequestInit): Promise<Response> => {
    const { body } = await verifyWebhook(new Request(url, init), SECRET);
    verified += JSON.parse(new TextDecoder().decode(body)).data.lines.length;
    return new Response(null, { status: 204 });
  };
  const broker = webhookBroker("http://127.0.0.1/hooks", { secret: SECRET, fetch: fetch as typeof globalThis.fetch });
  const outbox = outboxOf([publish(broker, Ordered)]);
  await outbox.transaction((tx) => fireAll(tx, listOf(events, () => Ordered({ lines: linesOf(lines) }))));
  return async () => (await deliverPending(outbox), verified);
}

/** Times building, rendering and comparing a catalogue, and counts the tightened fields that the comparison reports. */
function cataloguing({ outboxOf }: Setting, events: number, fields: number): Timed {
  const outboxWith = (quantity: z.ZodType) =>
    outboxOf(listOf(events, (n) => {
      const schema = z.object(
        Object.fromEntries(listOf(fields, (field) => [`line${field}`, line.extend({ quantity })])),
      );
      return receiver(event(`bench.event${n}`, { topic: `topic${n}`, schema }), `receiver${n}`, () => {});
    }));
  const [before, after] = [outboxWith(z.number()), outboxWith(z.number().max(9))];
  return () => {
    const current = catalogue(after);
    for (const format of ["markdown", "json", "asyncapi"] as const) renderCatalogue(current, format);
    return compareCatalogues(catalogue(before), current).filter(({ rule }) => rule === "tighten a type").length;
  };
}

const WORKLOADS: Workload[] = [
  removing("Zod", z.object({ lines: z.array(line) })),
  removing("Zod union", z.object({ lines: z.array(z.union([z.object({ gift: z.string() }), line])) })),
  removing("Zod transform", z.object({ lines: z.array(line.transform(({ sku, quantity }) => `${quantity} ${sku}`)) })),
  removing(
    "Zod preprocessor",
    z.preprocess((value) => JSON.parse(JSON.stringify(value)), z.object({ lines: z.array(line) })),
  ),
  removing("Valibot", v.object({ lines: v.array(v.object({ sku: v.string(), quantity: v.number() })) })),
  removing("ArkType", type({ lines: type({ "+": "delete", sku: "string", quantity: "number" }).array() })),
  {
    name: "encrypted field, fire and deliver",
    unit: "kB",
    sizes: [50, 700],
    async prepare(size, { outboxOf }) {
      const key = await crypto.subtle.generateKey({ name: "AES-GCM", length: 256 }, false, ["encrypt", "decrypt"]);
      const algorithm = { name: "AES-GCM", iv: crypto.getRandomValues(new Uint8Array(12)) };
      const Sealed = event<{ data: string }>("bench.sealed");
      let bytes = 0;
      const outbox = outboxOf([receiver(Sealed, "open", async ({ data }) => {
        bytes = (await crypto.subtle.decrypt(algorithm, key, Uint8Array.fromBase64(data))).byteLength;
      })]);
      return async () => {
        const data = new Uint8Array(await crypto.subtle.encrypt(algorithm, key, new Uint8Array(size * 1000)))
          .toBase64();
        await outbox.transaction((tx) => fire(tx, Sealed({ data })));
        await deliverPending(outbox);
        return bytes / 1000;
      };
    },
  },
  {
    name: "upgrade, validate and freeze a payload",
    unit: "objects",
    sizes: [500, 10_000],
    async prepare(size, { outboxOf }) {
      const Old = event<unknown[]>("bench.ordered");
      const schema = z.object({ lines: z.array(line) });
      const New = event("bench.ordered", { version: 2, schema, upgrade: (lines) => ({ lines }) });
      await outboxOf([receiver(Old, "count", () => {})]).transaction((tx) => fire(tx, Old(linesOf(size))));
      let count = 0;
      const outbox = outboxOf([receiver(New, "count", ({ lines }) => void (count = lines.length))]);
      return async () => (await deliverPending(outbox), count);
    },
  },
  { name: "webhooks, sign and verify", unit: "events", sizes: [200, 2_000], prepare: (n, on) => webhooks(on, n, 1) },
  { name: "one large webhook", unit: "objects", sizes: [500, 10_000], prepare: (n, on) => webhooks(on, 1, n) },
  { name: "catalogue, many events", unit: "events", sizes: [50, 1_000], prepare: (n, on) => cataloguing(on, n, 1) },
  { name: "catalogue, one wide event", unit: "fields", sizes: [50, 1_000], prepare: (n, on) => cataloguing(on, 1, n) },
];

export const PAYLOAD_WORKLOADS: Workload[] = WORKLOADS.map((workload) => ({ ...workload, isSqliteOnly: true }));
