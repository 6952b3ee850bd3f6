// An entry point that passes its application in the form that OWED_TEST_FORM names.
import process from "node:process";
import { relay } from "../../../../relay.ts";

const load = () => import("./own_database.ts");
const forms: Record<string, () => Promise<unknown> | unknown> = {
  load: () => ({ load }),
  "load of an export": () => ({ load: async () => (await load()).outbox }),
  "load that throws": () => ({ load: () => import("./throws.ts") }),
  outbox: async () => ({ app: (await load()).outbox }),
  "function of an outbox": () => load().then(({ outbox }) => ({ app: () => outbox })),
  "function of a storage": async () => ({ app: (await import("./function.ts")).default }),
  "function of a module": () => ({ app: load }),
  "no braces": async () => (await load()).outbox,
  misspelled: async () => ({ outbox: (await load()).outbox }),
  both: async () => ({ load, app: (await load()).outbox }),
};

process.exit(await relay(process.argv.slice(2), await forms[process.env.OWED_TEST_FORM!]!() as never));
