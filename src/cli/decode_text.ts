import { UsageError } from "./exit_codes.ts";

/**
 * Decodes UTF-8, and drops a byte order mark.
 *
 * @param source names the file or stream in the error
 * @throws {UsageError} for another encoding, such as the UTF-16 that Windows PowerShell writes
 */
export function decodeText(bytes: Uint8Array, source: string): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw new UsageError(`Cannot read ${source}: it is not UTF-8; save it in that encoding`);
  }
}
