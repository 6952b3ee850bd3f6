import { customerWebhookBroker, webhookBroker } from "../../../src/brokers/webhook/mod.ts";
import { type Clients, type Fault, faultSuite, numberIn, TIMEOUT_MS } from "../../brokers/faults/suite.ts";
import { hookServer } from "../../support/hook_server.ts";
import { secret } from "./customer_webhooks/send.ts";

const timeout = { milliseconds: TIMEOUT_MS };
let status = 204;

function answering(code: number): Fault["begin"] {
  return ({ repair }) => {
    status = code;
    repair.defer(() => void (status = 204));
  };
}

const BROKERS: Record<string, (url: URL) => Clients["broker"]> = {
  // The function lets the test change the scheme of a fixed URL.
  webhookBroker: (url) => webhookBroker(url, { secret, timeout, fetch: (_, init) => fetch(url, init) }),
  customerWebhookBroker: (url) =>
    customerWebhookBroker(() => ({ url, secret }), { timeout, allowAddress: ({ address }) => address === "127.0.0.1" }),
};

for (const [name, create] of Object.entries(BROKERS)) {
  faultSuite(name, {
    async url(afterwards, onHandled) {
      // An endpoint deduplicates, because a request that timed out is sent again.
      const ids = new Set<unknown>();
      const server = await hookServer(({ headers, body }) => {
        if (status === 204 && ids.size < ids.add(headers["webhook-id"]).size) onHandled(numberIn(body));
        return { status };
      });
      return afterwards.use(server).url;
    },
    connect(proxy) {
      const url = new URL(proxy.url);
      return {
        broker: create(url),
        useTls: () => (url.protocol = "https:", () => void (url.protocol = "http:")),
        [Symbol.asyncDispose]: () => Promise.resolve(),
      };
    },
  }, {
    "a gateway without a backend": { begin: answering(502), publisher: ["gatewayError"] },
    "an origin that Cloudflare cannot reach": { begin: answering(521), publisher: ["unreachable"] },
  });
}
