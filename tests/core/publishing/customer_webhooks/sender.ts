/**
 * Prints the result of sending to each URL: `sender.ts <name server> <url>...`. It is a separate process because
 * runtimes read proxy and certificate variables at startup.
 * @module
 */
import assert from "node:assert/strict";
import dns from "node:dns/promises";
import process from "node:process";
import { customerWebhookBroker } from "../../../../src/brokers/webhook/mod.ts";
import { secret, send } from "./send.ts";

const [nameServer, ...urls] = process.argv.slice(2);
dns.setServers([nameServer!]);
assert.deepEqual(dns.getServers(), [nameServer]);
const broker = customerWebhookBroker((url) => ({ url, secret }), {
  allowAddress: ({ address }) => address === "127.0.0.1",
});
for (const url of urls) console.log(await send(broker, url).then(() => "sent", String));
