import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, it } from "node:test";
import { snsBroker, sqsSubscription } from "../../../src/brokers/aws/mod.ts";
import { startMoto } from "../../support/moto.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { clientsAt } from "../aws/fixture.ts";
import { readinessAfterFailure, REJECTED } from "../readiness.ts";
import { type Clients, type Fault, faultSuite, type Scene, type Service } from "./suite.ts";

const moto = await startMoto();

/** Answers every request with an error, as SNS (XML) and SQS (JSON) write it. moto has no such errors. */
function refusing(status: number, snsCode: string, sqsCode: string, text: string) {
  return async ({ proxy, repair }: Pick<Scene<unknown>, "proxy" | "repair">): Promise<void> => {
    const server = createServer((request, response) => {
      const isSqs = request.headers["x-amz-target"] !== undefined;
      const body = isSqs
        ? JSON.stringify({ __type: `com.amazonaws.sqs#${sqsCode}`, message: text })
        : `<ErrorResponse><Error><Code>${snsCode}</Code><Message>${text}</Message></Error></ErrorResponse>`;
      request.resume().on("end", () => response.writeHead(status, { connection: "close" }).end(body));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    repair.defer(() => void (proxy.moveTo(moto.url), server.close()));
    proxy.moveTo(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    proxy.cut("end");
  };
}

const service: Service<Clients> = {
  url: () => moto.url,
  connect(proxy) {
    const clients = clientsAt(proxy.url);
    const { sns, sqs } = clients;
    let protocol = "http:";
    for (const client of [sns, sqs] as typeof sqs[]) {
      client.middlewareStack.add(
        (next) => (args) => (Object.assign(args.request as object, { protocol }), next(args)),
        {
          step: "build",
        },
      );
    }
    return {
      broker: snsBroker(sns),
      subscription: sqsSubscription(sqs, { sns, visibilityTimeout: { seconds: 1 } }),
      useTls: () => (protocol = "https:", () => void (protocol = "http:")),
      [Symbol.asyncDispose]: () => Promise.resolve(clients[Symbol.dispose]()),
    };
  },
};

const rejectCredentials = refusing(
  403,
  "SignatureDoesNotMatch",
  "InvalidClientTokenId",
  "No match.\n\nx-amz-security-token:s3cret",
);

const faults: Record<string, Fault> = {
  "throttling": {
    begin: refusing(400, "Throttling", "RequestThrottled", "Rate exceeded"),
    publisher: ["throttled"],
    consumer: ["throttled"],
  },
  "rejected credentials": {
    begin: rejectCredentials,
    publisher: ["credentialsRejected"],
    consumer: ["credentialsRejected"],
  },
};

describe("faults of AWS", { skip: moto.skip }, () => faultSuite("SNS and SQS", service, faults));

it("SNS and SQS: a wrong key fails readiness", { skip: moto.skip }, async () => {
  await using proxy = await tcpProxy(moto.url);
  await using repair = new AsyncDisposableStack();
  await rejectCredentials({ proxy, repair });
  using clients = clientsAt(proxy.url);
  for (const options of [{ sns: clients.sns }, { queueUrl: `${proxy.url}/123456789012/orders` }]) {
    assert.deepEqual(await readinessAfterFailure(sqsSubscription(clients.sqs, options)), REJECTED);
  }
});
