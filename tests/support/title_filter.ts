/**
 * Stands in for `node:test` under Deno when the runner filters by title. Deno's own `--filter` sees only the outermost
 * `describe`. As with Bun's `-t`, the pattern is matched against the titles of the groups and the test, joined by spaces.
 * @module
 */
import process from "node:process";

type Register = (title: string, ...rest: unknown[]) => unknown;

const real = process.getBuiltinModule("node:test");
const pattern = new RegExp(process.env.OWED_TEST_TITLES ?? "");
const groups: string[] = [];

export const { after, afterEach, before, beforeEach } = real;

export function describe(title: string, ...rest: unknown[]): void {
  const body = rest.pop() as () => void;
  const path = [...groups, title];
  (real.describe as Register)(title, ...rest, () => {
    const outer = groups.splice(0, Infinity, ...path);
    try {
      body();
    } finally {
      groups.splice(0, Infinity, ...outer);
    }
  });
}

export function it(title: string, ...rest: unknown[]): void {
  if (pattern.test([...groups, title].join(" "))) (real.it as Register)(title, ...rest);
}

export const test = it;
