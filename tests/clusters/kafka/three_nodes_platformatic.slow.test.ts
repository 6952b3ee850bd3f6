import { platformatic } from "./clients.ts";
import { sharedKraft } from "./kraft.ts";
import { replicasSuite } from "./replicas_suite.ts";

replicasSuite(platformatic, sharedKraft());
