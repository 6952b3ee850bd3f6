import { waitForDatabaseTests } from "../../suite/wait_for_database.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";

waitForDatabaseTests(freshMysqlDatabase);
