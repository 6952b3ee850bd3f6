/**
 * A relay with the example shop built in, for the root Dockerfile, `deno compile` or `bun build --compile`; see
 * docs/operations/deployment.md. Commands take no application argument: `./relay`, `./relay migrate`, `./relay status`.
 */
import process from "node:process";
import { relay } from "@owed/outbox/relay";

process.exit(await relay(process.argv.slice(2), { load: () => import("../shop/outbox.ts") }));
