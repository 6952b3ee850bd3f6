// The parts that the pages of events, deliveries and messages share.
import { html } from "hono/html";
import { type FailedAttempt, formatErrorDetail } from "../../operations/inspect/attempt_history.ts";
import type { ShownPayload } from "../../operations/inspect/shown_payload.ts";
import { foldStack } from "../../operations/inspect/stack_frames.ts";
import type { PageContext } from "../request.ts";
import { card, code, type Content, type Html, muted, note, time, type Tone } from "./components.ts";
import { formatDuration, plural } from "./format.ts";
import { type CommandArgument, owedCommand } from "../../util/command_line.ts";

const MAX_PAYLOAD_LENGTH = 50_000;

/** A timeline step for each failed attempt, with the latest expanded. `owner` makes their ids unique on the page. */
export function failureSteps(context: PageContext, owner: string, failures: readonly FailedAttempt[]): Content {
  return failures.map(({ sequence, attempt, outcome, at, durationMs, worker, error }, index) => {
    const dropped = index === 0 ? 0 : sequence - failures[index - 1]!.sequence - 1;
    const id = `attempt-${encodeURIComponent(owner)}-${sequence}`;
    const summary = [
      `Attempt ${attempt} ${outcome === "deferred" ? "was deferred" : "failed"} `,
      time(context, at),
      muted(` after ${formatDuration(durationMs)} on ${worker}`),
    ];
    const details = html`
      <details id="${id}" ${index === failures.length - 1 && "open"}>
        <summary>${summary}</summary>
        <div class="trace">${trace(id, formatErrorDetail(error))}</div>
      </details>
    `;
    return [dropped > 0 && step("quiet", muted(`${plural(dropped, "attempt")} not kept`)), step("warn", details)];
  });
}

export function step(tone: Tone, content: Content): Html {
  return html`<li class="${tone}">${content}</li>`;
}

/**
 * A payload as indented JSON, or the reason it is withheld.
 *
 * @param owner how `owed show` names its event or message
 */
export function payloadText(payload: ShownPayload, owner: CommandArgument): Content {
  if ("withheld" in payload) return note(`Withheld: ${payload.withheld}.`);
  const text = JSON.stringify(payload.value ?? null, null, 2);
  return [
    html`<pre>${text.slice(0, MAX_PAYLOAD_LENGTH)}</pre>`,
    text.length > MAX_PAYLOAD_LENGTH &&
    note(["Truncated; ", code(owedCommand("show", owner, "--payload")), " prints all of it."]),
  ];
}

/** The payload on the page of an event, a delivery or a message. */
export function payloadCard(payload: ShownPayload, owner: CommandArgument): Html {
  return card("Payload", html`<div class="padded stack">${payloadText(payload, owner)}</div>`);
}

function trace(id: string, text: string): Content {
  return foldStack(text).map(({ lines, summary }, index) => {
    const shown = html`<pre>${lines.map((line) => /^\s+at /.test(line) ? muted(`${line}\n`) : `${line}\n`)}</pre>`;
    return summary ? html`<details id="${id}-${index}"><summary>${summary}</summary>${shown}</details>` : shown;
  });
}
