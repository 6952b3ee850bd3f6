/** A process that holds the write lock of a file for so many milliseconds. Started by outage.test.ts. */
import { argv } from "node:process";
import { createClient } from "@libsql/client";
import { takeTime } from "../../../support/wait_for.ts";

const client = createClient({ url: argv[2]! });
const tx = await client.transaction("write");
console.log("locked");
await takeTime(Number(argv[3]));
await tx.commit();
client.close();
