import process from "node:process";

/** `bin/owed.js` repeats Node's, because a much older Node cannot even load the library. */
const MINIMUM_VERSIONS = { Deno: "2.9", Bun: "1.4", Node: "26" } as const;

type Runtime = keyof typeof MINIMUM_VERSIONS;

/** Says what to do if this process runs on one of these runtimes, in a version or mode that owed does not support. */
export function describeUnsupportedRuntime(runtimes: readonly Runtime[]): string | undefined {
  // Deno, Bun and Cloudflare Workers set `process.versions.node` too, but only an old Node has no `navigator`.
  const userAgent = globalThis.navigator?.userAgent ?? `Node.js/${process.versions.node}`;
  const [, name, version = ""] = /^(\w+)(?:\.js)?\/([\d.]+)/.exec(userAgent) ?? [];
  const runtime = runtimes.find((one) => one === name);
  if (runtime === undefined) return undefined;
  const minimum = MINIMUM_VERSIONS[runtime];
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const [minMajor = 0, minMinor = 0] = minimum.split(".").map(Number);
  if (major > minMajor || (major === minMajor && minor >= minMinor)) {
    return runtime === "Node" ? describeNodeFlags() : undefined;
  }
  return `owed needs ${runtime} ${minimum} or later, and this is ${runtime} ${version}. Upgrade ${runtime}.`;
}

function describeNodeFlags(): string | undefined {
  const flag = "--no-async-context-frame";
  if (!process.execArgv.includes(flag) && !process.env.NODE_OPTIONS?.includes(flag)) return undefined;
  return `owed cannot run with ${flag}, which lets receivers see each other's AsyncLocalStorage values. ` +
    "Remove it from Node's arguments and NODE_OPTIONS.";
}
