// One file, because test files run in parallel and these suites share an installation.
import { drizzleOnBuiltinSqlite } from "../../suite/adapters/builtin_sqlite.ts";
import { ormContract } from "../../suite/adapters/contract.ts";
import { drizzleOwnDriver } from "../../suite/adapters/drizzle_driver.ts";
import { BUILT_IN, ON_PG, ormsFolder, prepareOrms, RECIPES } from "../../suite/adapters/fixture.ts";
import { ormGuide } from "../../suite/adapters/guide.ts";
import { neonDriver } from "../../suite/adapters/neon.ts";
import { prisma8UnderDeno } from "../../suite/adapters/prisma8_under_deno.ts";
import { sequelizeOnPostgres } from "../../suite/adapters/sequelize_on_postgres.ts";

prepareOrms();
const { prisma8Cases } = await import(`${ormsFolder}prisma8_cases.ts`);

for (const name of [...BUILT_IN, ...RECIPES]) ormContract(name);
for (const name of ON_PG) ormContract(name, { prepare: false });
prisma8Cases();
prisma8UnderDeno();
drizzleOnBuiltinSqlite();
drizzleOwnDriver();
neonDriver();
sequelizeOnPostgres();
ormGuide();
