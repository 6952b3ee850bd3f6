import { describeFailedBegin } from "../../suite/storage/postgres_begin.ts";
import { startPgbouncer } from "../../support/pgbouncer.ts";

describeFailedBegin(async (stack, url) => stack.use(await startPgbouncer(url)).url);
