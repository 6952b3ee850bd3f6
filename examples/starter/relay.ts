// The `owed` command with this application built in. Without arguments, it delivers events until it is stopped.
import process from "node:process";
import { relay } from "@owed/outbox/relay";
import { outbox } from "./outbox.ts";

process.exit(await relay(process.argv.slice(2), { app: outbox }));
