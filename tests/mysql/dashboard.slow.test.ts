import { dashboardSuite } from "../suite/dashboard/suite.ts";

dashboardSuite("mysql");
