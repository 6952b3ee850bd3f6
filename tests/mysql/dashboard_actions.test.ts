import { actionsWithRelayTests } from "../suite/dashboard/with_relay.ts";

actionsWithRelayTests("mysql");
