import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe } from "node:test";
import { snsBroker, sqsSubscription } from "../../../src/brokers/aws/mod.ts";
import { startMoto } from "../../support/moto.ts";
import { clientsAt } from "../aws/fixture.ts";
import { type Clients, type Fault, faultSuite, type Service } from "./suite.ts";

const moto = await startMoto();

/** Answers every request with an error, as SNS (XML) and SQS (JSON) write it. moto has no such errors. */
function refusing(status: number, snsCode: string, sqsCode: string, text: string): Fault["begin"] {
  return async ({ proxy, repair }) => {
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

const faults: Record<string, Fault> = {
  "throttling": {
    begin: refusing(400, "Throttling", "RequestThrottled", "Rate exceeded"),
    publisher: ["throttled"],
    consumer: ["throttled"],
  },
  "rejected credentials": {
    begin: refusing(403, "SignatureDoesNotMatch", "InvalidClientTokenId", "No match.\n\nx-amz-security-token:s3cret"),
    publisher: ["credentialsRejected"],
    consumer: ["credentialsRejected"],
  },
};

describe("faults of AWS", { skip: moto.skip }, () => faultSuite("SNS and SQS", service, faults));
