import { html } from "hono/html";
import { showMessage, type ShownMessage } from "../../operations/inspect/attempt_history.ts";
import { applicableMessageActions } from "../../operations/messages/applicable_actions.ts";
import { fingerprintOf } from "../../operations/shared/fingerprint.ts";
import { type PageContext, RequestError, required } from "../request.ts";
import { failureSteps, payloadCard, step } from "../ui/attempts.ts";
import { badge, card, code, type Content, facts, type Html, link, muted, note, time } from "../ui/components.ts";
import { plural } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";
import { messageButtons, messageLink } from "../ui/message_actions.ts";

/** A message as each consumer has it, or as the one named has it: its attempts, its payload, and what it waits for. */
export async function messagePage(context: PageContext): Promise<Page> {
  const id = required(context.fields, "id");
  const { consumer } = context.fields;
  const all = await showMessage(context.outbox, id, { payload: true });
  const shown = all.filter((message) => message.consumer === (consumer ?? message.consumer));
  if (shown.length === 0) {
    const who = consumer === undefined ? "No consumer has a" : `Consumer "${consumer}" has no`;
    throw new RequestError(404, `${who} record of this message. It may have been pruned.`);
  }
  return {
    title: "Message",
    section: "failures",
    kind: "live",
    subtitle: [code(id), all.length > shown.length && link(`Show all ${all.length} consumers`, "message", { id })],
    body: shown.map((message) => consumerSection(context, message)),
  };
}

/** The consumers that have a record of an event's message; nothing if there are none. */
export async function consumersCard(context: PageContext, messageId: string): Promise<Content> {
  const messages = await showMessage(context.outbox, messageId);
  return messages.length > 0 && card("Consumers", messages.map((message) => messageItem(context, message)));
}

function consumerSection(context: PageContext, message: ShownMessage): Html {
  const { consumer, messageId, topic, key, state, lastError, reason, receivedAt, nextAttemptAt, payload } = message;
  const fingerprint = fingerprintOf(lastError);
  const details = facts({
    Topic: topic && link(topic, "messages", { consumer, topic }),
    Key: key && link(key, "messages", { consumer, key }),
    "Why it died": reason,
    "Error group": lastError && (state === "parked" || state === "dead") &&
      link(code(fingerprint), "messages", { consumer, status: state, fingerprint }),
    Received: receivedAt.toISOString(),
    "Next attempt": nextAttemptAt?.toISOString(),
  });
  const side = [card("Details", details), payload && payloadCard(payload, ["--message-id", messageId])];
  return html`
    ${blockingBanner(message)}
    <div class="columns">
      <div>${card("Attempts", messageItem(context, message))}</div>
      <div class="stack">${side}</div>
    </div>
  `;
}

function blockingBanner({ consumer, key, state, blocks }: ShownMessage): Content {
  if (blocks === 0) return undefined;
  const waiting = link(plural(blocks, "later message"), "messages", { consumer, key: key!, status: "waiting" });
  const until = state === "gap" ? "you rerun or discard it" : "it is processed, dead or discarded";
  const text = [waiting, ` ${blocks === 1 ? "waits" : "wait"} until ${until}, or you unblock the key.`];
  return html`
    <div class="banner ${state === "claimed" ? "quiet" : "bad"}">
      <p><strong>This message blocks the key ${code(key)}.</strong> ${text}</p>
    </div>
  `;
}

function messageItem(context: PageContext, message: ShownMessage): Html {
  const { consumer, state, attempts, maxAttempts, failures, lastError, completedAt } = message;
  // A message that is processed on arrival is stored without its consumer's limit.
  const spent = completedAt === null ? `${attempts} of ${plural(maxAttempts, "attempt")}` : plural(attempts, "attempt");
  // A lapse, an unreadable body or a missing handler sets the error without recording an attempt.
  const last = failures.at(-1);
  const showsError = lastError && state !== "processed" &&
    (last === undefined || !lastError.startsWith(last.error.name));
  return html`
    <article class="item">
      <div class="row spread">
        <div>
          <h3 class="row">${link(consumer, "messages", { consumer })}${badge(state)}</h3>
          ${note([context.fields.page !== "message" && [messageLink(message, "Show the message"), " · "], spent])}
        </div>
        <div class="row">${messageButtons(context, message, applicableMessageActions(message, context.nowMs))}</div>
      </div>
      <ol class="timeline">${failureSteps(context, consumer, failures)}${currentStep(context, message)}</ol>
      ${showsError && html`<pre>${lastError}</pre>`}
    </article>
  `;
}

function currentStep(context: PageContext, message: ShownMessage): Content {
  const { consumer, state, waiting, nextAttemptAt, claimedAt, claimedBy, completedAt } = message;
  const claimed = claimedAt && ["Claimed ", time(context, claimedAt), claimedBy && muted(` on ${claimedBy}`)];
  const why = waiting && [
    `Waiting: ${waiting.message}`,
    waiting.behind !== undefined && [" · ", messageLink({ consumer, messageId: waiting.behind }, "Show it")],
  ];
  switch (state) {
    case "claimed":
      return step("info", claimed);
    case "gap":
      return [step("info", claimed), step("bad", ["Waiting for you: ", waiting!.message])];
    case "waiting":
      return step("info", why);
    case "parked":
      return step("info", [why, html`<div>Next attempt due ${time(context, nextAttemptAt!)}</div>`]);
    case "processed":
      return step("good", ["Processed ", time(context, completedAt!)]);
    case "dead":
      return step("bad", ["Died ", time(context, completedAt!)]);
    case "stale":
      return step("quiet", [
        "Skipped ",
        time(context, completedAt!),
        ", because a newer message of its key came first",
      ]);
    case "discarded":
      return step("quiet", ["Discarded ", time(context, completedAt!)]);
  }
}
