import type { Core } from "../../core.ts";
import type { BatchPolicy } from "../../declaration/batch.ts";
import type { ReceiverLimits } from "../../declaration/receiver_limits.ts";
import type { Publishing, ReceiverPolicy } from "../../declaration/receiver_policy.ts";
import { type Content, facts, link } from "./components.ts";
import { formatDuration } from "./format.ts";

type Facts = Readonly<Record<string, Content>>;

/** A receiver's events and options, with the outbox's settings filled in. */
export function policyFacts(
  { registry, settings }: Pick<Core, "registry" | "settings">,
  key: string,
  policy: ReceiverPolicy,
): Content {
  const { due, giveUpAfterMs, timeoutMs = settings.timeoutMs } = policy;
  const { backoffBaseMs = settings.backoffBaseMs, backoffCapMs = settings.backoffCapMs } = policy;
  const events = [...registry.events.keys()].filter((name) =>
    registry.receiversOf(name).some((one) => one.key === key)
  );
  return facts({
    Events: events.map((name, index) => [index > 0 && ", ", link(name, "events", { name })]),
    ...factsOf<ReceiverPolicy>({
      mode: {}, // Only durable receivers have a page.
      lane: { Lane: policy.lane },
      site: { "Runs in": policy.site === "task" && "a task queue" },
      eager: { Eager: policy.eager && "yes" },
      publishes: policy.publishes ? publishingFacts(policy.publishes) : {},
      targets: { "Fan-out": policy.targets && "one delivery per target" },
      due: { Due: typeof due === "number" ? `after ${formatDuration(due)}` : due && "chosen per event" },
      batch: policy.batch ? batchFacts(policy.batch) : {},
      maxAttempts: { Attempts: policy.maxAttempts ?? settings.maxAttempts },
      backoffBaseMs: { Backoff: `${formatDuration(backoffBaseMs)}, doubling up to ${formatDuration(backoffCapMs)}` },
      backoffCapMs: {}, // Part of "Backoff".
      giveUpAfterMs: { "Gives up after": giveUpAfterMs && formatDuration(giveUpAfterMs) },
      circuitBreaker: { "Circuit breaker": policy.circuitBreaker && "yes" },
      timeoutMs: { Timeout: timeoutMs === null ? "none" : formatDuration(timeoutMs) },
      leaseMs: { Lease: formatDuration(policy.leaseMs ?? settings.leaseMs) },
      ordered: { Ordering: policy.ordered ? `by key (onDead: ${policy.onDead})` : "none" },
      onDead: {}, // Part of "Ordering".
      limits: policy.limits ? limitFacts(policy.limits) : {},
      onFailure: { "Failure hook": policy.onFailure && "yes" },
    }),
  });
}

/** Takes an entry for every option, so that a new option fails the type check until it is described here. */
function factsOf<Options>(byOption: Record<keyof Options, Facts>): Facts {
  return Object.assign({}, ...Object.values(byOption));
}

function limitFacts({ concurrency, globalConcurrency, rate, perTarget }: ReceiverLimits, scope = ""): Facts {
  return factsOf<ReceiverLimits>({
    concurrency: { [`Concurrency${scope}`]: concurrency },
    globalConcurrency: { [`Global concurrency${scope}`]: globalConcurrency },
    rate: { [`Rate limit${scope}`]: rate && `${rate.max} per ${formatDuration(rate.perMs)}` },
    perTarget: perTarget ? limitFacts(perTarget, " per target") : {},
  });
}

function batchFacts({ max, lingerMs }: BatchPolicy): Facts {
  return factsOf<BatchPolicy>({
    max: { "Batch size": `up to ${max}` },
    lingerMs: { Linger: lingerMs > 0 && formatDuration(lingerMs) },
  });
}

function publishingFacts({ broker, atOnce, format, topic, key, alsoAs }: Publishing): Facts {
  return factsOf<Omit<Publishing, "setsMaxAttempts" | "convert" | "contentType">>({
    broker: { Broker: broker },
    atOnce: { "Messages in flight": `up to ${atOnce}` },
    format: { Format: format },
    topic: { Topic: typeof topic === "function" ? "chosen per event" : topic },
    key: { "Message key": key && "chosen per event" },
    alsoAs: { "Also published as": alsoAs.map(({ name, version }) => `${name} version ${version}`).join(", ") },
  });
}
