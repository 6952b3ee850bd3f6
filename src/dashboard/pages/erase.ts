import { html } from "hono/html";
import { control } from "../filters.ts";
import type { PageContext, RequestError } from "../request.ts";
import { type Html, problem } from "../ui/components.ts";
import { plural } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";
import { owedCommand } from "../../util/command_line.ts";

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

/** The result of an erasure that left caused events. */
export function erasedPage(count: number, causedEventIds: readonly string[], nextUrl: string): Page {
  return {
    title: `Erased ${plural(count, "record")}`,
    kind: "dialog",
    body: html`
      <div class="card padded stack">
        <div class="banner warn"><p>Copy these ids before you continue. The erased key or actor no longer finds them.</p></div>
        ${causedEvents(causedEventIds)}
        <div><a class="button" href="${nextUrl}">Continue</a></div>
      </div>
    `,
  };
}

/** Lists the caused events that an erasure leaves, one id per line so that the command line can read them. */
export function causedEvents(ids: readonly string[]): Html {
  // The list takes the standard input, so the command cannot ask for confirmation.
  const command = owedCommand("erase", ["--event-id", "-"], "--yes");
  return html`
    <section class="detail">
      <h2>${plural(ids.length, "caused event")} not erased</h2>
      <p>Their payloads may hold the same data. <code>${command}</code> erases those that you pipe to it.</p>
      <pre>${ids.join("\n")}</pre>
    </section>
  `;
}
