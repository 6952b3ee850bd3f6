import { describeProgress } from "./progress/suite.ts";
import { EXAMPLES } from "./progress/examples.ts";

describeProgress("MySQL", EXAMPLES, 4);
