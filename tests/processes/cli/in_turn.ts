// Runs the command lines of the JSON in COMMANDS, and ends the output of each with a line "end".
import process from "node:process";
import { main } from "../../../src/cli/main.ts";

for (const args of JSON.parse(process.env.COMMANDS!) as string[][]) {
  await main(args);
  await new Promise((resolve) => process.stdout.write("end\n", resolve));
}
process.exit();
