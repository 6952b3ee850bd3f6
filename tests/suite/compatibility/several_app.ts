import { env } from "node:process";
import { regions } from "./app.ts";
import { openStorage } from "./databases.ts";

/** `eu` is the test's database, and `us` a new file beside it. */
export const outboxes = regions(
  openStorage("libsql", env.DATABASE_URL!),
  openStorage("libsql", `${env.DATABASE_URL}-us`),
);
