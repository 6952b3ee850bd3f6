// The command must not call the methods of an export that has no outbox.
import process from "node:process";

export default { stop: () => process.exit(9) };
