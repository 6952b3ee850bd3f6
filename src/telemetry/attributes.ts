/**
 * Attribute names from OpenTelemetry's messaging conventions, kept together because they are not yet stable.
 *
 * @see https://opentelemetry.io/docs/specs/semconv/messaging/messaging-spans/
 */
export const MESSAGING = {
  system: "messaging.system",
  operationName: "messaging.operation.name",
  operationType: "messaging.operation.type",
  destination: "messaging.destination.name",
  consumerGroup: "messaging.consumer.group.name",
  messageId: "messaging.message.id",
  conversationId: "messaging.message.conversation_id",
  errorType: "error.type",
} as const;

/** Attributes specific to owed. */
export const OWED = {
  outboxName: "owed.outbox.name",
  deliveryId: "owed.delivery.id",
  attempt: "owed.delivery.attempt",
  target: "owed.delivery.target",
} as const;
