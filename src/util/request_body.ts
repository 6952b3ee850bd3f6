import { Buffer } from "node:buffer";

/** The explanation for a `"consumed"` body. */
export const BODY_CONSUMED = "a body parser has already read the request; mount this handler before the parser";

/** Reads a request's body, and stops once it exceeds `maxBytes`. Rejects if the stream fails or is locked. */
export async function readBody(request: Request, maxBytes: number): Promise<Buffer | "too large" | "consumed"> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of request.body ?? []) {
    length += chunk.length;
    if (length > maxBytes) return "too large";
    chunks.push(chunk);
  }
  // Adapters for Node present a stream that middleware has drained as an empty body.
  return length === 0 && Number(request.headers.get("content-length")) > 0 ? "consumed" : Buffer.concat(chunks);
}
