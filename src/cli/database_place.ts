import { resolve } from "node:path";

/** The path of a `file:` URL; undefined for any other database. */
export function pathOf(url: string): string | undefined {
  const [, encoded] = /^file:(?:\/\/(?:localhost)?(?=\/))?([^?#]*)/i.exec(url) ?? [];
  const path = encoded === undefined || encoded.startsWith(":memory:") ? undefined : decoded(encoded);
  return path === undefined ? undefined : resolve(path);
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined; // the driver reports the invalid URL
  }
}
