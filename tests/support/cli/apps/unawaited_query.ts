import process from "node:process";
import postgres from "postgres3";

// Never finishes loading, so only the unhandled rejection can end the command.
void postgres(process.env.DATABASE_URL!)`select 1 / 0`.then(() => {});
await new Promise(() => {});
