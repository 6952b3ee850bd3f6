import { describeProgress } from "../../proof/progress/suite.ts";
import { EXAMPLES } from "../../proof/progress/examples.ts";

describeProgress("MySQL", EXAMPLES, 4);
