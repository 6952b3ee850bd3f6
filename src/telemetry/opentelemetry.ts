/**
 * Traces of deliveries: a consumer span around each attempt, linked to the span in which its event was fired.
 *
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { createOutbox } from "@owed/outbox";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 * import { openTelemetry } from "@owed/outbox/opentelemetry";
 *
 * await using outbox = createOutbox({
 *   storage: libsqlStorage(createClient({ url: ":memory:" })),
 *   receivers: [],
 *   ...openTelemetry(),
 * });
 * ```
 *
 * Without an SDK in the process it does nothing.
 *
 * @module
 */
import {
  type Context,
  context,
  isSpanContextValid,
  propagation,
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  trace,
} from "@opentelemetry/api";
import type { Core } from "../core.ts";
import type { AroundDelivery } from "../declaration/around.ts";
import type { DeliveryContext } from "../declaration/context.ts";
import { NoLongerNeeded } from "../errors.ts";
import { ambient } from "../firing/ambient.ts";
import { isThrown, NotYet } from "../retry/control_errors.ts";
import { identifierMaskOf, storedPrivateValues } from "../retry/private_values.ts";
import type { EventRecord } from "../storage/contract/records.ts";
import { errorType, logger } from "../util/log.ts";
import { MESSAGING, OWED } from "./attributes.ts";

const log = logger(["telemetry"]);

/** The required subset of an `@opentelemetry/api` tracer. */
export interface SpanTracer {
  /** Starts a span. */
  // deno-lint-ignore no-explicit-any -- the package's own types of options, contexts and spans
  startSpan(name: string, options?: any, context?: any): any;
}

/** Options of {@linkcode openTelemetry}. */
export interface OpenTelemetryOptions {
  /** The tracer to use. Default: the global provider's tracer `"@owed/outbox"`. */
  readonly tracer?: SpanTracer;
}

/** The `createOutbox` options that enable tracing. */
export interface OpenTelemetryHooks {
  /** Returns the trace context that `fire` stores with the event: the active span's, or else the handled message's. */
  readonly traceContext: () => Record<string, string>;
  /** Wraps each attempt in a span. */
  readonly aroundDelivery: AroundDelivery;
}

/**
 * Returns `createOutbox` options that store the trace context with each event and wrap each attempt in a consumer span.
 * The span links to the firing span instead of being its child, because a delivery may run days later. Its parent is
 * the span active during the attempt, such as a task's request. If the tracer fails, the delivery runs untraced.
 *
 * A consumer's handler gets no span. To put your own in the message's trace, start them in the context
 * `propagation.extract(context.active(), ctx.trace)`.
 *
 * @returns both options; use `composeAround` to add your own middleware
 *
 * @example With other middleware
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { composeAround, createOutbox } from "@owed/outbox";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 * import { openTelemetry } from "@owed/outbox/opentelemetry";
 *
 * const tracing = openTelemetry();
 * await using outbox = createOutbox({
 *   storage: libsqlStorage(createClient({ url: ":memory:" })),
 *   receivers: [],
 *   traceContext: tracing.traceContext,
 *   aroundDelivery: composeAround(tracing.aroundDelivery, (ctx, next) => {
 *     ctx.log.debug("starting attempt {attempt}", { attempt: ctx.attempt });
 *     return next();
 *   }),
 * });
 * ```
 */
export function openTelemetry(options: OpenTelemetryOptions = {}): OpenTelemetryHooks {
  const tracer = () => options.tracer ?? trace.getTracer("@owed/outbox");
  return {
    traceContext: () => {
      const carrier: Record<string, string> = {};
      propagation.inject(firingContext(), carrier);
      return carrier;
    },
    aroundDelivery: async (ctx, next) => {
      const span = tryStartSpan(tracer, ctx);
      if (span === undefined) return await next();
      try {
        await context.with(trace.setSpan(context.active(), span), next);
      } catch (error) {
        if (isThrown(error, NotYet) || isThrown(error, NoLongerNeeded)) throw error; // not a failure
        // Record only the class: the message may contain payload data.
        span.setAttribute(MESSAGING.errorType, errorType(error, { brief: true }));
        span.setStatus({ code: SpanStatusCode.ERROR, message: errorType(error) });
        throw error;
      } finally {
        span.end();
      }
    },
  };
}

/** The active context. If it has no span, as in a consumer's handler, it continues the trace of the event's cause. */
function firingContext(): Context {
  const active = context.active();
  const inherited = ambient()?.cause?.trace;
  if (inherited === undefined) return active;
  const own = trace.getSpanContext(active);
  if (own !== undefined && isSpanContextValid(own)) return active;
  // A message's trace comes from another service, so it goes through the propagator, which drops an invalid one.
  const parent = spanContextIn(inherited);
  return parent === undefined ? active : trace.setSpanContext(active, parent);
}

function spanContextIn(carrier: Readonly<Record<string, string>>): SpanContext | undefined {
  return trace.getSpanContext(propagation.extract(ROOT_CONTEXT, carrier));
}

function tryStartSpan(tracer: () => SpanTracer, ctx: DeliveryContext): Span | undefined {
  try {
    const fired = spanContextIn(ctx.trace);
    return tracer().startSpan(`process ${ctx.eventName}`, {
      kind: SpanKind.CONSUMER,
      attributes: attributesOf(ctx),
      links: fired === undefined ? [] : [{ context: fired }],
      root: isInFiringTrace(fired),
    });
  } catch (error) {
    log.warn("no span could be started for delivery {delivery} ({error})", {
      delivery: ctx.deliveryId,
      error: errorType(error),
    });
    return undefined;
  }
}

// An eager attempt runs inside the firing trace. It must start a new trace, like every other attempt.
function isInFiringTrace(fired: SpanContext | undefined): boolean {
  return fired !== undefined && trace.getSpanContext(context.active())?.traceId === fired.traceId;
}

function attributesOf(ctx: DeliveryContext): Record<string, string | number> {
  return {
    [MESSAGING.system]: "owed",
    [MESSAGING.operationName]: "process",
    [MESSAGING.operationType]: "process",
    [MESSAGING.destination]: ctx.eventName,
    [MESSAGING.consumerGroup]: ctx.receiverKey,
    [MESSAGING.messageId]: ctx.eventId,
    ...(ctx.correlationId === undefined ? {} : { [MESSAGING.conversationId]: masked(ctx, ctx.correlationId) }),
    ...(ctx.outboxName === undefined ? {} : { [OWED.outboxName]: ctx.outboxName }),
    [OWED.deliveryId]: ctx.deliveryId,
    [OWED.attempt]: ctx.attempt,
    ...(ctx.target === "" ? {} : { [OWED.target]: masked(ctx, ctx.target) }),
  };
}

/** Hides the event's private values. A context that the application made itself has no stored event. */
function masked(
  { core, event }: DeliveryContext & { core?: Pick<Core, "registry">; event?: EventRecord },
  text: string,
): string {
  const values = core && event ? storedPrivateValues(core.registry, event) : [];
  return values.length === 0 ? text : identifierMaskOf(values)(text);
}
