/** Marks the shared cases that need one kind of time. Every other case runs in both virtual and real time. */
import type { Case, Cases } from "./given.ts";

const needs = new WeakMap<Case, "virtual" | "real">();

/** Marks a case whose outcome depends on how long things take. It runs only on databases that follow virtual time. */
export function aboutTime(run: Case): Case {
  needs.set(run, "virtual");
  return run;
}

/** Marks a case that waits for something outside the process's event loop: a socket, native cryptography or a lazy import. */
export function inRealTime(run: Case): Case {
  needs.set(run, "real");
  return run;
}

/** Marks every case of a topic. */
export function each(mark: (run: Case) => Case, cases: Cases): Cases {
  Object.values(cases).forEach((run) => mark(run));
  return cases;
}

export function isAboutTime(run: Case): boolean {
  return needs.get(run) === "virtual";
}

export function needsRealTime(run: Case): boolean {
  return needs.get(run) === "real";
}
