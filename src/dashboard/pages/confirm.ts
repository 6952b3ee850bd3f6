import { html } from "hono/html";
import { Preview } from "../../operations/preview.ts";
import { type Action, returnUrl, selectionOf } from "../actions.ts";
import { href, type PageContext, withUserInput } from "../request.ts";
import { facts } from "../ui/components.ts";
import { plural } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";

const DURATION = html`
  <label>
    Duration
    <select name="minutes">
      <option value="">Until resumed</option>
      <option value="15">15 minutes</option>
      <option value="60">1 hour</option>
      <option value="240">4 hours</option>
      <option value="1440">1 day</option>
    </select>
  </label>
`;

/** Previews an action with a dry run, and asks for confirmation. The form carries the preview to any replica. */
export async function confirmPage(name: string, action: Action, context: PageContext): Promise<Page> {
  const { fields } = context;
  const { result: count, preview } = await Preview.take(
    context.outbox,
    (options) => withUserInput(() => action.run(context, options)),
  );
  const label = `${action.verb} ${plural(count, action.noun)}`;
  const selection = selectionOf(fields);
  const isRequired = action.reason === "required";
  const reason = html`
    <label>
      ${isRequired ? "Reason" : "Reason (optional)"}
      <input name="reason" maxlength="500" autofocus ${isRequired && "required"}>
    </label>
  `;
  const submit = html`<button class="${action.isDestructive ? "danger" : "primary"}">${label}</button>`;
  return {
    title: count > 0 ? `${label}?` : "Nothing to change",
    kind: "dialog",
    body: html`
      <form class="card padded stack" method="post" action="${href(name, { ...selection, event: fields.event })}">
        <input type="hidden" name="count" value="${count}">
        <input type="hidden" name="preview" value="${preview.encode()}">
        <p>${count > 0 ? action.explanation : "Nothing matches this selection any more."}</p>
        ${facts(selection)}
        ${count > 0 && [action.reason && reason, action.hasDuration && DURATION]}
        <div class="row">${count > 0 && submit}<a class="button" href="${returnUrl(context)}">Go back</a></div>
      </form>
    `,
  };
}
