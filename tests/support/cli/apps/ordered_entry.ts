// An entry point whose commands take no APP.
import process from "node:process";
import { relay } from "../../../../relay.ts";

process.exit(await relay(process.argv.slice(2), { load: () => import("./ordered.ts") }));
