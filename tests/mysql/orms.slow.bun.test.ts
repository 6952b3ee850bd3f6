// One file, because test files run in parallel and these suites share an installation.
import { ormContract } from "../suite/adapters/contract.ts";
import { installOrms, ON_MYSQL } from "../suite/adapters/fixture.ts";
import { mysqlSetup } from "../suite/adapters/mysql_setup.ts";
import { mysqlTransactions } from "../suite/adapters/mysql_transactions.ts";

installOrms();
for (const name of ON_MYSQL) {
  ormContract(name);
  mysqlTransactions(name);
}
mysqlSetup();
