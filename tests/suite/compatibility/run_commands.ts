/** Runs many command lines in one process, which is far quicker than a process each. */
import process from "node:process";
import { relay } from "@owed/outbox/relay";

for (const args of JSON.parse(process.argv[2]!)) {
  const code = await relay(args);
  await new Promise((resolve) => process.stdout.write(`\n#exit ${code}\n`, resolve));
}
process.exit(0);
