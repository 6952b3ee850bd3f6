import { targetDigest } from "../../../contract/keys.ts";
import type { TargetQuota } from "../../../contract/targets.ts";
import * as parameter from "../parameter.ts";

/** A JSON list of quotas. A quota says how many deliveries a claim may take for one fan-out target. */
export const QUOTAS: parameter.Type<readonly TargetQuota[]> = parameter.json((quotas) =>
  quotas.map(({ target, limit, from, after = "", keys = [] }) => ({
    digest: targetDigest(target),
    max_rows: limit,
    available_from: from?.toString(),
    after_key: after,
    hinted_keys: keys,
  }))
);
