/**
 * Protects long numbers in JSON that SQL or another service produced. `JSON.parse` would silently turn the id in
 * `{"id":9007199254740993}` into 9007199254740992, so the text is first rewritten to `{"id":"9007199254740993"}`.
 */

// A double holds any 15 digits unless the exponent is extreme, so most documents need no second pass.
const MAY_ROUND = /\d[\d.]{15}|\d[eE][+-]?\d{3,}(?![\w"-])/;
/** An escape sequence, a quote or a number: enough to find the numbers that are outside strings. */
const TOKEN = /\\.|"|-?\d[\d.eE+-]*/g;

/**
 * Quotes the numbers of a valid JSON text that `JSON.parse` would change, so that they parse as their source text.
 * Strings rather than bigints keep the payload JSON, which a handler can still stringify or fire.
 *
 * @param fromDoubles whether the producer is known to have serialized JavaScript numbers. `1152921504606847000` is then
 * the short form of 2^60; from another producer it may be an id, which differs from that double by 24.
 * @param quoted collects the text of the numbers that were quoted
 */
export function quoteInexactNumbers(json: string, fromDoubles = false, quoted?: Set<string>): string {
  if (!MAY_ROUND.test(json)) return json;
  let inString = false;
  return json.replace(TOKEN, (token) => {
    if (token === '"') inString = !inString;
    if (inString || !MAY_ROUND.test(token) || fitsDouble(token, fromDoubles)) return token;
    quoted?.add(token);
    return `"${token}"`;
  });
}

/** Whether parsing the literal as a JavaScript number loses nothing. */
function fitsDouble(literal: string, fromDoubles: boolean): boolean {
  const value = Number(literal);
  if (!Number.isFinite(value)) return false;
  if (/^-?\d+$/.test(literal)) return String(value) === literal && (fromDoubles || BigInt(value) === BigInt(literal));
  const digits = significantDigits(literal);
  if (digits === significantDigits(String(value))) return true;
  // Some producers print more digits of a double than needed: 0.10000000000000001 for 0.1.
  return digits.length <= 100 && digits === significantDigits(value.toPrecision(digits.length));
}

function significantDigits(literal: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(literal.replace(/\.|e.*/gi, ""))?.[0] ?? "";
}
