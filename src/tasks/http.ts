/**
 * Sends deliveries with `site: "task"` to a serverless worker as signed HTTP requests, and handles them in the worker.
 *
 * ```ts no-run
 * import { deliverTask, type Outbox } from "@owed/outbox";
 * import { handleTaskRequest, httpTasks } from "@owed/outbox/http-tasks";
 *
 * declare const outbox: Outbox;
 * const secret = Deno.env.get("OWED_TASK_SECRET")!;
 * const tasks = httpTasks({ url: "https://worker.example/tasks", secret }); // createOutbox({ tasks, ... })
 * Deno.serve((request) => handleTaskRequest(request, { secret, work: (message) => deliverTask(outbox, message) }));
 * ```
 *
 * @module
 */
import { Buffer } from "node:buffer";
import { createHmac, timingSafeEqual } from "node:crypto";
import type { TaskBackend, TaskMessage } from "../declaration/task.ts";
import { TaskRefused } from "../errors.ts";
import { errorType, logger } from "../util/log.ts";
import { BODY_CONSUMED, readBody } from "../util/request_body.ts";
import { withHttpStatus } from "../util/http_status.ts";

const log = logger(["tasks"]);

/** The header that carries the signature: `t=<seconds>,v1=<hex of the HMAC-SHA256 of "<seconds>.<body>">`. */
const SIGNATURE_HEADER = "owed-signature";

const MAX_BODY_BYTES = 4096;
const MAX_AGE_SECONDS = 300;

/** Options of {@linkcode httpTasks}. */
export interface HttpTasksOptions {
  /** The worker's endpoint. */
  readonly url: string | URL;
  /** The shared signing secret, at least 16 characters. */
  readonly secret: string;
  /** For tests, or a proxy. Default: the global `fetch`. */
  readonly fetch?: typeof fetch;
}

/**
 * Creates a task backend that sends each task as a signed POST. Any 2xx response means the worker accepted it.
 *
 * @throws {TypeError} if the URL is invalid or the secret is too short
 *
 * @example
 * ```ts no-run
 * import { createOutbox, type Receiver, type Storage } from "@owed/outbox";
 * import { httpTasks } from "@owed/outbox/http-tasks";
 *
 * declare const storage: Storage;
 * declare const renderInvoice: Receiver; // declared with site: "task"
 * const tasks = httpTasks({ url: "https://worker.example/tasks", secret: "at least sixteen characters" });
 * const outbox = createOutbox({ storage, receivers: [renderInvoice], tasks });
 * ```
 */
export function httpTasks(options: HttpTasksOptions): TaskBackend {
  const url = new URL(options.url);
  const secret = requireSecret(options.secret);
  return {
    async enqueue(message, { signal }) {
      const body = JSON.stringify(message);
      const seconds = Math.floor(Date.now() / 1000);
      const response = await (options.fetch ?? fetch)(url, {
        method: "POST",
        headers: {
          "content-type": "application/json",
          [SIGNATURE_HEADER]: `t=${seconds},v1=${signatureOf(secret, seconds, body)}`,
        },
        body,
        signal,
        redirect: "manual",
      });
      await response.body?.cancel();
      if (!response.ok) throw withHttpStatus(errorForStatus(response.status), response.status);
    },
  };
}

function errorForStatus(status: number): Error {
  const message = `Cannot hand a task over: the worker answered ${status}`;
  if (![301, 302, 303, 307, 308].includes(status)) return new Error(message);
  // The class with which `fetch` refuses a redirect.
  return new TypeError(`${message}, and redirects are not followed; set url to where it leads`);
}

/** Options of {@linkcode handleTaskRequest}. */
export interface HandleTaskRequestOptions {
  /** The shared signing secret, at least 16 characters. */
  readonly secret: string;
  /** Runs one task, usually `(message) => deliverTask(outbox, message)`. */
  readonly work: (message: TaskMessage) => Promise<unknown>;
  /**
   * The platform's hook for continuing after the response, such as `(promise) => ctx.waitUntil(promise)`. With it, the
   * response is an immediate 202. By default the response waits for the task, although the relay stops waiting once the
   * worker has taken over the claim.
   */
  readonly waitUntil?: (working: Promise<unknown>) => void;
}

/**
 * Handles a request from {@linkcode httpTasks}. Responds with 200 and the delivery's status (202 with `waitUntil`); 401
 * if the signature is wrong or older than five minutes; 400, 405 or 413 for an invalid request; or 503 if the task
 * could not run, in which case the delivery is claimed again when its lease lapses.
 *
 * @throws {TypeError} for a secret that is too short
 *
 * @example
 * ```ts
 * import { handleTaskRequest } from "@owed/outbox/http-tasks";
 *
 * const secret = "at least sixteen characters";
 * const request = new Request("https://worker.example/tasks", { method: "POST", body: "{}" });
 * const response = await handleTaskRequest(request, { secret, work: () => Promise.resolve("succeeded") });
 * console.log(response.status); // 401
 * ```
 */
export async function handleTaskRequest(request: Request, options: HandleTaskRequestOptions): Promise<Response> {
  const secret = requireSecret(options.secret);
  if (request.method !== "POST") {
    return Response.json({ error: "expected POST" }, { status: 405, headers: { allow: "POST" } });
  }
  const bytes = await readBody(request, MAX_BODY_BYTES).catch(() => undefined);
  if (bytes === undefined) return jsonResponse(400, { error: "the body is incomplete" });
  if (bytes === "too large") return jsonResponse(413, { error: "the body is too large to be a task" });
  if (bytes === "consumed") return jsonResponse(401, { error: BODY_CONSUMED });
  const body = bytes.toString();
  if (!isSigned(request.headers.get(SIGNATURE_HEADER), secret, body)) {
    return jsonResponse(401, { error: "wrong signature" });
  }
  let message: TaskMessage;
  try {
    message = JSON.parse(body);
  } catch {
    return jsonResponse(400, { error: "the body is not valid JSON" });
  }
  const working = runTask(message, options.work);
  if (options.waitUntil === undefined) return await working;
  options.waitUntil(working);
  return jsonResponse(202, {});
}

async function runTask(message: TaskMessage, work: HandleTaskRequestOptions["work"]): Promise<Response> {
  try {
    return jsonResponse(200, { status: await work(message) ?? null });
  } catch (error) {
    log.warn("a task request could not be processed ({error})", { error: errorType(error) });
    return error instanceof TaskRefused
      ? jsonResponse(400, { error: "the body is not a task" })
      : jsonResponse(503, { error: "the task could not be run" });
  }
}

function signatureOf(secret: string, seconds: number, body: string): string {
  return createHmac("sha256", secret).update(`${seconds}.${body}`).digest("hex");
}

function isSigned(header: string | null, secret: string, body: string): boolean {
  const [, seconds, given] = /^t=(\d{1,12}),v1=([0-9a-f]{64})$/.exec(header ?? "") ?? [];
  if (seconds === undefined || given === undefined) return false;
  if (Math.abs(Date.now() / 1000 - Number(seconds)) > MAX_AGE_SECONDS) return false;
  // Compare in constant time to prevent timing attacks.
  return timingSafeEqual(Buffer.from(signatureOf(secret, Number(seconds), body)), Buffer.from(given));
}

function requireSecret(secret: string): string {
  if (typeof secret === "string" && secret.length >= 16) return secret;
  throw new TypeError("Cannot use the secret for tasks: it must be a string of at least 16 characters");
}

function jsonResponse(status: number, body: unknown): Response {
  return Response.json(body, { status });
}
