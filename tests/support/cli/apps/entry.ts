// An entry point that passes its application in the form that OWED_TEST_FORM names.
import process from "node:process";
import { relay } from "../../../../relay.ts";

const load = () => import("./own_database.ts");
const forms: Record<string, () => Promise<unknown> | unknown> = {
  load: () => ({ load }),
  "load of an export": () => ({ load: async () => (await load()).outbox }),
  "load that throws": () => ({ load: () => import("./throws.ts") }),
  "function of an outbox": () => ({ load: () => load().then(({ outbox }) => () => outbox) }),
  "function of a storage": () => ({ load: () => import("./function.ts") }),
  "no braces": async () => (await load()).outbox,
  misspelled: async () => ({ outbox: (await load()).outbox }),
  "not a function": async () => ({ load: await load() }),
};

process.exit(await relay(process.argv.slice(2), await forms[process.env.OWED_TEST_FORM!]!() as never));
