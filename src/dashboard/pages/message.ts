import { html } from "hono/html";
import { showMessage, type ShownMessage } from "../../operations/inspect/attempt_history.ts";
import { type PageContext, RequestError, required } from "../request.ts";
import { failureSteps, payloadText } from "../ui/attempts.ts";
import { actionButton, badge, card, code, type Content, type Html, muted } from "../ui/components.ts";
import type { Page } from "../ui/layout.ts";

/** Each consumer's attempts at a message, with its payload if it is dead. */
export async function messagePage(context: PageContext): Promise<Page> {
  const id = required(context.fields, "id");
  const body = await consumersCard(context, id);
  if (!body) throw new RequestError(404, "No consumer has a record of this message.");
  return { title: "Message", section: "failures", kind: "live", subtitle: code(id), body };
}

/** The consumers that have a record of the message; nothing if there are none. */
export async function consumersCard(context: PageContext, messageId: string): Promise<Content> {
  const messages = await showMessage(context.outbox, messageId, { payload: true });
  return messages.length > 0 && card("Consumers", messages.map((message) => messageItem(context, message)));
}

function messageItem(context: PageContext, message: ShownMessage): Html {
  const { consumer, messageId, topic, status, failures, lastError, payload } = message;
  const selection = { consumer, message: messageId };
  const actions = status === "dead" &&
    [actionButton(context, "Discard", "discard", selection), actionButton(context, "Requeue", "replay", selection)];
  const history = failures.length > 0
    ? html`<ol class="timeline">${failureSteps(context, consumer, failures)}</ol>`
    : lastError && html`<pre>${lastError}</pre>`;
  return html`
    <article class="item">
      <div class="row spread">
        <h3 class="row">${consumer}${badge(status)}${muted(topic)}</h3>
        <div class="row">${actions}</div>
      </div>
      ${history}
      ${payload && [html`<h4>Payload</h4>`, payloadText(payload, ["--message-id", message.messageId])]}
    </article>
  `;
}
