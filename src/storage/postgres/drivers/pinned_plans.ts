/**
 * The planner settings that pin a relay's statements to index scans. Plans made from an empty table or stale statistics,
 * or JIT-compiled on each run, make a claim many times slower. A generic plan also saves planning each claim.
 */
const SETTINGS = Object.entries({
  plan_cache_mode: "force_generic_plan",
  jit: "off",
  enable_seqscan: "off",
  enable_bitmapscan: "off",
  enable_sort: "off",
});

/** Start-up options that pin the plans of a whole session. */
export const PIN_SESSION: string = SETTINGS.map(([name, value]) => `-c ${name}=${value}`).join(" ");

/** A statement that pins plans until its transaction ends. */
export const PIN_TRANSACTION: string = `select ${
  SETTINGS.map(([name, value]) => `set_config('${name}', '${value}', true)`).join(", ")
}`;
