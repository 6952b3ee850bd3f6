import { describe } from "node:test";
import { outageSuite } from "../../suite/storage/postgres_outage.ts";

describe("losing the database, postgres.js 4", () => outageSuite("postgres.js 4"));
