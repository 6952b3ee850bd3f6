// deno-lint-ignore-file no-explicit-any -- inputs and outputs are typed by the SDK
import type { ClientError } from "../shared/causes.ts";
import { replyWithin, timeouts } from "../shared/timeouts.ts";

/** The required part of the class `SNS` in `@aws-sdk/client-sns`, which extends `SNSClient` with methods. */
export interface AwsSns {
  /** Publishes up to ten messages. */
  publishBatch(input: any, options: any): Promise<any>;
  /** Creates a topic if it is missing, and returns its ARN. */
  createTopic(input: any, options: any): Promise<any>;
  /** Lists a topic's subscriptions. */
  listSubscriptionsByTopic(input: any, options: any): Promise<any>;
  /** Subscribes a queue to a topic. */
  subscribe(input: any, options: any): Promise<any>;
}

/** The required part of the class `SQS` in `@aws-sdk/client-sqs`, which extends `SQSClient` with methods. */
export interface AwsSqs {
  /** Sends up to ten messages. */
  sendMessageBatch(input: any, options: any): Promise<any>;
  /** Receives up to ten messages. */
  receiveMessage(input: any, options: any): Promise<any>;
  /** Acknowledges a message. */
  deleteMessage(input: any, options: any): Promise<any>;
  /** Acknowledges up to ten messages. Without it, each is deleted alone. */
  deleteMessageBatch?(input: any, options: any): Promise<any>;
  /** Keeps or releases received messages. */
  changeMessageVisibilityBatch(input: any, options: any): Promise<any>;
  /** Finds a queue by name. */
  getQueueUrl(input: any, options: any): Promise<any>;
  /** Creates a queue. */
  createQueue(input: any, options: any): Promise<any>;
  /** Reads a queue's ARN and access policy. */
  getQueueAttributes(input: any, options: any): Promise<any>;
  /** Replaces a queue's access policy. */
  setQueueAttributes(input: any, options: any): Promise<any>;
}

/** The most messages that one request can send, receive or delete. */
export const MAX_MESSAGES = 10;

/** The reply to a batch request. */
export interface BatchReply {
  readonly Successful?: readonly { readonly Id: string }[];
  readonly Failed?: readonly { readonly Id: string; readonly Code: string; readonly Message?: string }[];
}

/** The error of a batch's entry, or undefined if it succeeded. */
export function entryError({ Successful = [], Failed = [] }: BatchReply, id: string): Error | undefined {
  if (Successful.some(({ Id }) => Id === id)) return undefined;
  const { Code = "NoResult", Message = "" } = Failed.find(({ Id }) => Id === id) ?? {};
  return Object.assign(new Error(Message), { name: Code });
}

/**
 * Throws unless `client` has the service's methods. A bare client needs command classes, which owed does not import.
 */
export function requireClient(client: any, service: "SNS" | "SQS", attempt: string): void {
  const method = service === "SNS" ? "publishBatch" : "sendMessageBatch";
  // Version 2 of the SDK has the same method names, but they take callbacks.
  if (typeof client?.[method] === "function" && client.makeRequest === undefined) return;
  throw new TypeError(
    `Cannot ${attempt}: pass new ${service}(config) from @aws-sdk/client-${service.toLowerCase()}. It extends ` +
      `${service}Client with methods, so it can replace new ${service}Client(config) everywhere`,
  );
}

/** Makes a request with a time limit, because the SDK has none by default. */
export async function request<Client extends AwsSns | AwsSqs, Output = any>(
  client: Client,
  action: keyof Client & string,
  input: object,
  limitMs: number = timeouts.silenceMs,
): Promise<Output> {
  const abandoned = new AbortController();
  try {
    return await replyWithin(limitMs, action, (client as any)[action](input, { abortSignal: abandoned.signal }));
  } catch (error) {
    abandoned.abort();
    throw isSdkError(error) ? summaryOf(error) : error;
  }
}

type SdkError = ClientError & { readonly $metadata: { readonly httpStatusCode?: number } };

function isSdkError(error: unknown): error is SdkError {
  return (error as SdkError | undefined)?.$metadata !== undefined;
}

/** Keeps only the first line of an error: after it, a signature error quotes the request and its session token. */
function summaryOf({ name, code, message, cause, $metadata: { httpStatusCode = 0 } }: SdkError): Error {
  const status = httpStatusCode >= 413 ? ` (HTTP ${httpStatusCode})` : "";
  return Object.assign(new Error(String(message).split("\n")[0] + status, { cause }), { name, code });
}
