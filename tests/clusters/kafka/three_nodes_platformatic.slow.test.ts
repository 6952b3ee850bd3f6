import { platformatic } from "./clients.ts";
import { sharedKraft } from "./kraft.ts";
import { offlineSuite } from "./offline_suite.ts";
import { replicasSuite } from "./replicas_suite.ts";

const cluster = sharedKraft();
replicasSuite(platformatic, cluster);
offlineSuite(platformatic, cluster);
