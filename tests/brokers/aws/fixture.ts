import { env } from "node:process";
import { SNS } from "@aws-sdk/client-sns";
import { SQS } from "@aws-sdk/client-sqs";
import {
  snsBroker,
  type SnsTopicOptions,
  sqsSubscription,
  type SqsSubscriptionOptions,
} from "../../../src/brokers/aws/mod.ts";
import type { BrokerFixture } from "../suite.ts";

env.AWS_EC2_METADATA_DISABLED = "true";

/** Clients that reach only this endpoint, with dummy credentials and without retries. */
export function clientsAt(endpoint: string): { sns: SNS; sqs: SQS } & Disposable {
  const credentials = { accessKeyId: "test", secretAccessKey: "s3cret", sessionToken: "s3cret" };
  const config = { endpoint, region: "us-east-1", credentials, maxAttempts: 1 };
  const [sns, sqs] = [new SNS(config), new SQS({ ...config, useQueueUrlAsEndpoint: false })];
  return { sns, sqs, [Symbol.dispose]: () => (sns.destroy(), sqs.destroy()) };
}

/** Topics and queues under a private prefix. */
export class AwsFixture implements BrokerFixture {
  readonly prefix = `t${crypto.randomUUID().slice(0, 8)}-`;
  readonly sns: SNS;
  readonly sqs: SQS;
  readonly broker;
  readonly #clients: Disposable;
  readonly #options: SnsTopicOptions;

  constructor(endpoint: string, options: SnsTopicOptions = {}) {
    ({ sns: this.sns, sqs: this.sqs } = this.#clients = clientsAt(endpoint));
    this.#options = { prefix: this.prefix, ...options };
    this.broker = snsBroker(this.sns, this.#options);
  }

  subscription() {
    return this.subscribing({ sns: this.sns, ...this.#options }).subscription();
  }

  /** A source of subscriptions with other options, for `worker`. */
  subscribing(options: SqsSubscriptionOptions) {
    return { subscription: () => Promise.resolve(sqsSubscription(this.sqs, options)) };
  }

  /** Creates a queue as an administrator would, and returns its URL. */
  async queue(name: string, attributes: Record<string, string> = {}): Promise<string> {
    const Attributes = { ...attributes, ...name.endsWith(".fifo") && { FifoQueue: "true" } };
    return (await this.sqs.createQueue({ QueueName: this.prefix + name, Attributes })).QueueUrl!;
  }

  /** Creates a standard topic, and returns its ARN. */
  async topic(name: string): Promise<string> {
    return (await this.sns.createTopic({ Name: this.prefix + name })).TopicArn!;
  }

  async attributesOf(QueueUrl: string) {
    return (await this.sqs.getQueueAttributes({ QueueUrl, AttributeNames: ["All"] })).Attributes!;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return Promise.resolve(this.#clients[Symbol.dispose]());
  }
}

// deno-lint-ignore no-explicit-any -- the input and output depend on the command
type Fields = any;

/** Runs `around` for each request of a client, to observe it or to do what AWS does and moto does not. */
export function intercept(
  client: SNS | SQS,
  around: (action: string, input: Fields, send: (input: Fields) => Promise<Fields>) => Promise<Fields>,
): void {
  (client as SQS).middlewareStack.add((next, { commandName }) => async (args) => {
    const send = async (input: Fields) => (await next({ ...args, input })).output;
    return { response: {}, output: await around(commandName!.replace(/Command$/, ""), args.input, send) };
  }, { step: "initialize", priority: "high" });
}

/** An error as the SDK throws it. */
export function awsError(name: string, message = "refused"): Error {
  return Object.assign(new Error(message), { name, $metadata: { httpStatusCode: 400 } });
}
