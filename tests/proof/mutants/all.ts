import { brokerClusterMutants } from "./broker_clusters.ts";
import { brokerSetupMutants } from "./broker_setups.ts";
import { cancellationMutants } from "./cancellation.ts";
import { catalogueMutants } from "./catalogue.ts";
import { circuitBreakerMutants } from "./circuit_breaker.ts";
import { connectionMutants } from "./connections.ts";
import { consumerMutants } from "./consumers.ts";
import { databaseClusterMutants } from "./database_clusters.ts";
import { declaredFieldMutants } from "./declared_fields.ts";
import { diagnosisMutants } from "./diagnoses.ts";
import { dismissMutants } from "./dismiss.ts";
import { orphanMutants } from "./orphans.ts";
import { kafkaMutants } from "./kafka.ts";
import { platformaticMutants } from "./kafka_platformatic.ts";
import { limitMutants } from "./limits.ts";
import type { Mutant } from "./mutant.ts";
import { mysqlMutants } from "./mysql.ts";
import { mysqlFaultMutants } from "./mysql_faults.ts";
import { mysqlOperationMutants } from "./mysql_operations.ts";
import { mysqlTransactionMutants } from "./mysql_transactions.ts";
import { owedMessageMutants } from "./owed_messages.ts";
import { partnerMutants } from "./partners.ts";
import { pauseMutants } from "./pauses.ts";
import { pgPreparedMutants } from "./pg_prepared.ts";
import { postgresMutants } from "./postgres.ts";
import { operatorWriteMutants } from "./operator_writes.ts";
import { previewMutants } from "./previews.ts";
import { privacyMutants } from "./privacy.ts";
import { progressMutants } from "./progress.ts";
import { propertyMutants } from "./properties.ts";
import { erasureMutants } from "./erasure.ts";
import { retryMutants } from "./retry.ts";
import { routingMutants } from "./routing.ts";
import { ruleMutants } from "./rules.ts";
import { sqliteMutants } from "./sqlite.ts";
import { standbyMutants } from "./standby.ts";
import { taskMutants } from "./tasks.ts";

/** All mutants. Add one for each new fence, compare-and-set or lock in `src/`. */
export const MUTANTS: readonly Mutant[] = [
  ...postgresMutants,
  ...pgPreparedMutants,
  ...sqliteMutants,
  ...mysqlMutants,
  ...mysqlFaultMutants,
  ...mysqlOperationMutants,
  ...mysqlTransactionMutants,
  ...operatorWriteMutants,
  ...ruleMutants,
  ...cancellationMutants,
  ...catalogueMutants,
  ...circuitBreakerMutants,
  ...connectionMutants,
  ...consumerMutants,
  ...databaseClusterMutants,
  ...kafkaMutants,
  ...platformaticMutants,
  ...limitMutants,
  ...owedMessageMutants,
  ...partnerMutants,
  ...pauseMutants,
  ...previewMutants,
  ...privacyMutants,
  ...progressMutants,
  ...propertyMutants,
  ...retryMutants,
  ...taskMutants,
  ...routingMutants,
  ...dismissMutants,
  ...orphanMutants,
  ...erasureMutants,
  ...declaredFieldMutants,
  ...diagnosisMutants,
  ...brokerClusterMutants,
  ...brokerSetupMutants,
  ...standbyMutants,
];
