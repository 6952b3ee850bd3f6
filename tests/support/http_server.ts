import type { Buffer } from "node:buffer";
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { buffer } from "node:stream/consumers";

/** Calls `respond` with the whole body. Ignores a request that is cut off, as a real server does. */
export function withBody(
  respond: (body: Buffer, request: IncomingMessage, response: ServerResponse) => unknown,
): RequestListener {
  return (request, response) => void buffer(request).then((body) => respond(body, request, response), () => {});
}
