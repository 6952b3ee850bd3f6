// One file, because test files run in parallel and these suites share an installation.
import { ormContract } from "./contract.ts";
import { installOrms, ON_MYSQL } from "./fixture.ts";
import { mysqlSetup } from "./mysql_setup.ts";
import { mysqlTransactions } from "./mysql_transactions.ts";

installOrms();
for (const name of ON_MYSQL) {
  ormContract(name);
  mysqlTransactions(name);
}
mysqlSetup();
