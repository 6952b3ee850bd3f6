/** Lists the SQL of a backend's whole set of statements, for tests whose subject is every statement. */
import assert from "node:assert/strict";
import { ERASURE_STEPS, EXPIRY_STEPS } from "../../src/operations/prune/cleanup_plan.ts";

/**
 * The builders that take something other than sizes, with a value for each of their variants. A builder gets that value
 * for all its parameters, so their order does not matter here.
 */
const VARIANTS: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  appendOne: { "": { given: 0, hasNow: false, hasMark: true, deliveryCount: 1, isOrdered: false } },
  announce: { "": { findsOrphans: true } },
  findEvents: { "": { name: "", ids: [] } },
  claimOfOne: { "": { depth: 1 } },
  claim: {
    "": { receiverCount: 1, depth: 1, backoff: "respected" },
    "IgnoringBackoff": { receiverCount: 1, depth: 1, backoff: "ignored" },
  },
  recentTargets: { "": { window: 1 } },
  claimOfMany: { "": { depth: 1, initialRows: 1 } },
  claimTargets: { "": { depth: 1, backoff: "ignored" } },
  settleMessage: { "": { status: "dead" } },
  probeSequence: { "": "deliveries" },
  readSequences: { "": ["deliveries", "inbox", "dead_messages"] },
  stepsWithWork: { "": { steps: [...ERASURE_STEPS, ...EXPIRY_STEPS, "cancelStranded"] } },
  prunable: {
    ".succeeded": { rule: "succeeded" },
    ".settled": { rule: "settled" },
    ".own": { rule: "own" },
    ".ordinary": { rule: "ordinary" },
  },
};

type NamedText = [name: string, text: string];

/** The SQL texts of a set of statements, each with its name. Of a builder, examples are returned. */
export function allTextsOf(statements: object): NamedText[] {
  return Object.entries(statements).flatMap(([name, member]) => textsOf(name, member));
}

/** A member is a text, a statement, a builder, or a list or record of these. */
function textsOf(name: string, member: unknown): NamedText[] {
  if (typeof member === "string") {
    assert.doesNotMatch(member, /\bundefined\b|\bNaN\b/, `Cannot build ${name} from sizes: list it in VARIANTS`);
    return [[name, member]];
  }
  if (typeof member === "function") {
    return Object.entries(VARIANTS[name] ?? { "": 1 })
      .flatMap(([suffix, value]) => textsOf(name + suffix, member(...Array(member.length).fill(value))));
  }
  const { text, ...more } = member as { text?: string };
  if (text !== undefined) return textsOf(name, text);
  return Object.entries(more).flatMap(([kind, one]) => textsOf(`${name}.${kind}`, one));
}
