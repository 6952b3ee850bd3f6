import { html } from "hono/html";
import { selectionOf } from "../actions/action.ts";
import { ACTIONS } from "../actions/mod.ts";
import { currentUrl, type PageContext } from "../request.ts";
import { actionButton, type Content } from "./components.ts";
import { plural } from "./format.ts";

/** Describes the action that redirected here. Shows no free text from the URL. */
export function noticeOf(context: PageContext): Content {
  const { done = "", count = "", skipped = "", restore } = context.fields;
  if (!Object.hasOwn(ACTIONS, done) || !/^\d+$/.test(count)) return undefined;
  const { pastTense, noun } = ACTIONS[done]!;
  const rest = /^\d+$/.test(skipped) ? ` ${plural(Number(skipped), noun)} had already changed since the preview.` : "";
  return [html`<p>${pastTense} ${plural(Number(count), noun)}.${rest}</p>`, restore && restoreButton(context, restore)];
}

function restoreButton(context: PageContext, query: string): Content {
  const selection = selectionOf(ACTIONS.restore!, Object.fromEntries(new URLSearchParams(query)));
  const canRun = selection.receiver === undefined || context.core.registry.durableKeys.includes(selection.receiver);
  return canRun && actionButton(context, "Restore", "restore", { ...selection, back: currentUrl(context) });
}
