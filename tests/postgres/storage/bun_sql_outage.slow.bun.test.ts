import { describe } from "node:test";
import { outageSuite } from "../../suite/storage/postgres_outage.ts";

describe("losing the database, Bun.sql", () => outageSuite("Bun.sql"));
