/**
 * Removes secrets from the text of an error. The text may be long and come from anyone, so each pattern takes linear
 * time: it stops at the next place where it could start, or consumes all that it has read.
 * @module
 */

const HIDDEN = "...";

/** Stops a value at an escaped CRLF before a header, a setting or a blank line, so that it cannot swallow a name. */
const IN_LINE = String.raw`(?!\\{1,8}r\\{1,8}n(?:[\w.-]{1,64}(?:: | =)|\\{1,8}r))`;
/** A character of a query, which reaches to the next space, even through quotes and other URLs. */
const IN_QUERY = String.raw`(?:${IN_LINE}[^\s"]|"(?![,}\]]))`;

/** What follows a scheme. JSON from some servers escapes the slashes. */
const SLASHES = String.raw`:(?:\/\/|\\\/\\\/)`;
/** A password may hold the quotes that otherwise end a URL. Digits before a quote are a port. */
const USER_AND_PASSWORD = String.raw`[^\s/"<>:@]*:(?!\d+\\?")[^\s/]*@`;
/** A URL after its scheme, up to its end or to the next URL, as in a list of servers. */
const LOCATION = new RegExp(`(${SLASHES})((?:${USER_AND_PASSWORD})?(?:(?!${SLASHES})${IN_LINE}[^\\s"<>\`])*)`, "g");
/** A URL's query or fragment. */
const QUERY = new RegExp(`(${SLASHES}[^\\s"<>\`?#]*)(?:([?#])(${IN_QUERY}*))?`, "g");

/** A colon that does not begin a port, as in `user:password`. */
const NOT_A_PORT = /:(?!\d{1,5}(?:[,;')\\]|$))/;
const IPV6_ADDRESS = /\[[\da-f:.]*\]/gi;
/** The schemes whose paths often hold an `@`, as in `http://localhost:3000/@scope/name`. */
const WEB_SCHEME = /(?:http|ws)s?$/i;
/** The schemes whose user name is never a token. owed's own errors name it. */
const DATABASE_SCHEME = /(?:postgres(?:ql)?|mysql)$/i;
/** What may stand between a URL and the next word. */
const PUNCTUATION = `.,;:!'"\`)]}>\\…`;
/** Stored errors are cut at 1,000 characters or later, and masking may have shortened them since. */
const EARLIEST_CUT = 900;

/** The query or fragment of a URL that has no scheme. */
const BARE_QUERY = new RegExp(String.raw`(?<=\S[?#])[\w.%&[\]-]+=${IN_QUERY}*`, "g");
/** Its credentials. Only the port tells them from an actor such as `user:ann@example.com`. */
const BARE_CREDENTIALS = /(?<![^\s'"(])[^\s'"(:@/]*:[^\s'"(@/]+@(?=(?:[a-z][\w.-]*|\d+(?:\.\d+){3}):\d)/gi;

const SECRET_NAME = "(?:password|passwd|passphrase|pwd|secret|(?<!unexpected )token|" +
  "(?:api|access|account|private|secret)[-_ ]?key)";
/** The space between a command's flag and its value. */
const AFTER_FLAG = String.raw` (?<=\s--[\w-]{1,40} )(?![-=])`;
/** What leads from a name to its value in a header, a connection string, a command, SQL, JSON or `inspect`'s output. */
const SEPARATOR = String.raw`(?:[\\'"\x60)]{0,8}(?: *(?::|=>)[ \t]*| += *|=)|${AFTER_FLAG})`;
/** The name of a header or a flag, with its closing quote and the comma. */
const LISTED_NAME = String.raw`[\w-]{0,40}(?:authorization|api-?key|-${SECRET_NAME})\\{0,7}['"],`;
/**
 * A name whose value follows in a list, as in `[...headers]`, `rawHeaders` or the arguments of a command. It has no
 * value if another such name follows, as after `--no-password`.
 */
const NAME_IN_LIST = String.raw`[[(,]\s{0,16}\\{0,7}['"]${LISTED_NAME}\s{0,16}` +
  String.raw`(?!\\{0,7}['"](?=--|x-|authorization)${LISTED_NAME})`;
/** Each level of JSON within a JSON string adds backslashes to the quotes, and to the escapes between them. */
const QUOTED_SECRET = new RegExp(
  String.raw`((?:(?:${SECRET_NAME}|authorization)${SEPARATOR}(?:\[\s*)?|${NAME_IN_LIST})(\\{0,7})(['"\x60]))` +
    // Escapes and other characters up to the closing quote, then further lines if `inspect` has split the string.
    String.raw`(?:\2\\\2(?:\\|\3)|(?!\2\3).)+(?:['"\x60] \+\n.*(?=['"\x60]))*`,
  "gi",
);
const NEXT_NAME = String.raw`(?:${SECRET_NAME}|authorization)[\\'"]*(?::| =)`;
/** Rules out the next name, an object and a quoted value. */
const STARTS_WORD = String.raw`(?![\w-]{0,32}${NEXT_NAME}|(?<!=)[{[:]|(?<==)>|\\{0,7}['"\x60])`;
const UNQUOTED_SECRET = new RegExp(
  String.raw`(${SECRET_NAME}${SEPARATOR})${STARTS_WORD}((?:${IN_LINE}[^\s'"&]|&(?!\w+=))+)`,
  "gi",
);
const BEARER = new RegExp(String.raw`(\bBearer +)(?!(?:realm|error)=)((?:${IN_LINE}[^\s'"])+)`, "gi");
/** A scheme that is not listed may be the secret itself. Some are followed by a list of parameters. */
const AUTHORIZATION = new RegExp(
  String.raw`(authorization${SEPARATOR}(?:(?:Basic|Bearer|Digest|Token) +)?)(?![\\'"\x60{[]|null\b)` +
    String.raw`((?:(?<=[:=>][ \t]{0,8})[a-z][\w-]* +)?(?:${IN_LINE}\S)+(?:(?<=,) \w+=(?:${IN_LINE}\S)+)*)`,
  "gi",
);
/** Node and Deno quote the value of a header that they refuse, such as a key that was saved with a line break. */
const REFUSED_HEADER =
  /(?<=Headers\.\w{3,6}: ")[^"]*(?=" is an invalid header value)|(?<=Invalid header value: ")[^"]*/g;

/** What follows such a name in an ordinary error: a symbol, a parameter of SQL, or one of these words. */
const NOT_A_SECRET = new RegExp(
  String
    .raw`^(?:\W{0,3}|\$\d\d?|null|undefined|true|false|an?|the|is|was|yes|no|not|to|or|and|must|cannot|too|required|` +
    "expected|invalid|missing|expired|failed|permission|access|bearer|tokens?|auth|authentication|" +
    "connection|header|scheme|timeout|unauthorized|forbidden)(?: |$)",
  "i",
);
/** Unlike a password, a token is no plain word, so these are sentences: `ExpiredToken: Please sign in`. */
const SENTENCE = /(?<=(?:[Tt]oken|[Aa]uthorization): )(?!Basic|Digest)[A-Z]?[a-z]{1,15}:? [a-z]{1,15}(?![^\s.,:;])/y;
/** The cause in `cannot refresh token: invalid_grant`: a status, or an error's code or class. */
const CAUSE = new RegExp(
  String
    .raw`(?<=: )(?:[45]\d\d|E(?:CONN[A-Z]{4,7}|TIMEDOUT|NOTFOUND|AI_AGAIN)|(?:user|account|record|session) not found|` +
    String.raw`(?:invalid|unauthorized|unsupported|insufficient)_[a-z_]{1,20}|[A-Za-z]{0,40}(?:Error|Exception)|` +
    String.raw`[a-z]{1,15}_(?:declined|denied|error|expired|revoked))[.,:;)]{0,3}(?!\S)`,
  "y",
);

/**
 * Removes the credentials, query and fragment from URLs, values with a name such as `password`, and bearer tokens. A
 * URL whose credentials cannot be told from its host is reduced to its scheme. Call it before truncating.
 *
 * A value without quotes ends at the first space, and stays if it reads as prose, as in `invalid token: expired`. A URL
 * that holds a space or is percent-encoded as a whole is not recognised.
 */
export function removeSecrets(text: string): string {
  return text
    .replace(LOCATION, (whole: string, slashes: string, location: string, at: number) => {
      const end = at + whole.length;
      const mayBeCut = end >= EARLIEST_CUT && (end === text.length || text[end] === "\n");
      return slashes + withoutCredentials(location, text.slice(Math.max(0, at - 10), at), mayBeCut);
    })
    .replace(QUERY, (whole: string, location: string, mark?: string, query?: string) => {
      const [value, punctuation] = splitPunctuation(query ?? "");
      return value === "" ? whole : location + mark + hide(punctuation);
    })
    .replace(BARE_QUERY, (query: string) => hide(splitPunctuation(query)[1]))
    .replace(BARE_CREDENTIALS, "")
    .replace(QUOTED_SECRET, `$1${HIDDEN}`)
    .replace(BEARER, hideUnlessProse)
    .replace(UNQUOTED_SECRET, hideUnlessProse)
    .replace(AUTHORIZATION, hideUnlessProse)
    .replace(REFUSED_HEADER, HIDDEN);
}

/** Replaces a match that consists of a name and an unquoted value. */
function hideUnlessProse(whole: string, name: string, value: string, at: number, text: string): string {
  const [secret, punctuation] = splitPunctuation(value);
  SENTENCE.lastIndex = CAUSE.lastIndex = at + name.length;
  return NOT_A_SECRET.test(secret) || SENTENCE.test(text) || CAUSE.test(text) ? whole : name + hide(punctuation);
}

/** @param before the text that ends in the URL's scheme */
function withoutCredentials(location: string, before: string, mayBeCut: boolean): string {
  const [url, punctuation] = splitPunctuation(location);
  const authority = /^[^/?#]*/.exec(url)![0];
  const rest = url.slice(authority.length);
  const host = authority.slice(authority.lastIndexOf("@") + 1);
  const hostAndPort = host.replace(IPV6_ADDRESS, "").replace(/\[[\da-f:.]*$/i, "");
  // Truncation removes the `@` that marks credentials.
  const isCut = rest === "" && (mayBeCut || /^(?:\.\.\.|…)/.test(punctuation));
  // An unencoded "/", "?" or "#" in a password moves that `@` into the path or query.
  const isSplit = rest.includes("@") && (host !== authority || !WEB_SCHEME.test(before) && hostAndPort.includes(":"));
  // In `sqlserver://db;password=p@ss`, the `@` belongs to a property.
  const isProperty = /;\w+=/.test(authority.slice(0, authority.length - host.length));
  if (url !== "" && (isProperty || isCut || isSplit || NOT_A_PORT.test(hostAndPort))) return hide(punctuation);
  const hasOnlyUser = DATABASE_SCHEME.test(before) && /^[^:@]*@[^@]*$/.test(authority);
  return (hasOnlyUser ? authority : host) + rest + punctuation;
}

/** The text that replaces a secret. It absorbs the dots that follow, so that cleaning twice changes nothing. */
function hide(punctuation: string): string {
  return HIDDEN + punctuation.replace(/^[.…]+/, "");
}

function splitPunctuation(text: string): [text: string, punctuation: string] {
  let end = text.length;
  while (end > 0 && PUNCTUATION.includes(text[end - 1]!)) end--;
  return [text.slice(0, end), text.slice(end)];
}
