import { html } from "hono/html";
import { selectionOf } from "../actions/action.ts";
import { ACTIONS } from "../actions/mod.ts";
import { currentUrl, type PageContext } from "../request.ts";
import { actionButton, type Content } from "./components.ts";
import { plural } from "./format.ts";

const COUNT = /^\d+$/;

/** Describes the action that redirected here. Shows no free text from the URL. */
export function noticeOf(context: PageContext): Content {
  const { done = "", count = "", skipped = "", held = "", restore } = context.fields;
  if (!Object.hasOwn(ACTIONS, done) || !COUNT.test(count)) return undefined;
  const { pastTense, noun } = ACTIONS[done]!;
  const text = [
    count === "0" && COUNT.test(held) ? "Ended the pause." : `${pastTense} ${plural(Number(count), noun)}.`,
    COUNT.test(skipped) && ` ${plural(Number(skipped), noun)} had already changed since the preview.`,
    COUNT.test(held) && ` ${stillHeld(Number(held), noun)}`,
  ];
  return [html`<p>${text}</p>`, restore && restoreButton(context, restore)];
}

/** Says how many receivers or targets stay paused after a resume. */
export function stillHeld(count: number, noun: string): string {
  return `Another pause still holds ${plural(count, noun)}.`;
}

function restoreButton(context: PageContext, query: string): Content {
  const selection = selectionOf(ACTIONS.restore!, Object.fromEntries(new URLSearchParams(query)));
  const canRun = selection.receiver === undefined || context.core.registry.durableKeys.includes(selection.receiver);
  return canRun && actionButton(context, "Restore", "restore", { ...selection, back: currentUrl(context) });
}
