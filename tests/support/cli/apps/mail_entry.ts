// An entry point that has the application built in.
import process from "node:process";
import { relay } from "../../../../relay.ts";

process.exit(await relay(process.argv.slice(2), { load: () => import("./mail.ts") }));
