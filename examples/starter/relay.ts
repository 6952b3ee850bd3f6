// The `owed` command with this application built in. Without arguments, it delivers events until it is stopped.
import process from "node:process";
import { relay } from "@owed/outbox/relay";

// The outbox reads DATABASE_URL when it is imported, which must be after the command has read --env-file.
process.exit(await relay(process.argv.slice(2), { load: () => import("./outbox.ts") }));
