/** Entry point for `bun build --compile` and `deno compile`: the relay plus the test application. */
import process from "node:process";
import { relay } from "../../../relay.ts";

process.exit(await relay(process.argv.slice(2), { load: () => import("./app.ts") }));
