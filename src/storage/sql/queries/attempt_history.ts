import type { Runner } from "../runner.ts";
import type { FailureRecord, MessageHistoryRecord } from "../../contract/failures.ts";
import { Reader } from "../reader.ts";
import { sql } from "../template.ts";
import { integer, json, nullable, text } from "../columns.ts";

/** Reads the failed attempts of deliveries and of consumed messages. */
export function attemptHistoryQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /**
     * Returns the attempt histories of an event's deliveries, by delivery id. Omits those that never failed. With
     * `deliveryId`, may omit all others.
     */
    ofEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>> {
      return runner.reads.failuresOfEvent(eventId, deliveryId);
    },

    /** Returns a message's attempt history for each consumer that has it, ordered by consumer. */
    async ofMessage(messageId: string): Promise<MessageHistoryRecord[]> {
      return await new Reader(runner, "find a message").rows<MessageHistoryRecord>({
        sql: (columns) =>
          sql`
          select ${columns}
          from ${db.ofEachConsumer("inbox", "message", sql`message.message_id = ${messageId}`)}
          order by ${db.bytewise("message.consumer")}`,
        columns: {
          consumer: text("message.consumer"),
          topic: text("coalesce(message.topic, '')"),
          status: text("message.status"),
          attempts: integer("message.attempts"),
          lastError: nullable(text("message.last_error")),
          failures: json("coalesce(message.failures, '[]')"),
        },
      });
    },
  };
}
