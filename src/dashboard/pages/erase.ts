import { html } from "hono/html";
import { control } from "../filters.ts";
import type { PageContext, RequestError } from "../request.ts";
import { problem } from "../ui/components.ts";
import type { Page } from "../ui/layout.ts";

const SUBJECTS = [{ name: "key", label: "Event key" }, { name: "actor", label: "Actor" }, {
  name: "event",
  label: "Event id",
}];

/** Asks whose data to erase, and leads to the preview. */
export function erasePage({ fields }: PageContext, error?: RequestError): Page {
  return {
    title: "Erase personal data",
    kind: "dialog",
    body: html`
      <form class="card padded stack">
        <input type="hidden" name="page" value="erase">
        <p>Fill in one field. Nothing is erased until you confirm the preview.</p>
        ${SUBJECTS.map((subject) => control(subject, fields, error))}
        ${error && problem(error.message)}
        <div><button class="primary">Preview</button></div>
      </form>
    `,
  };
}
