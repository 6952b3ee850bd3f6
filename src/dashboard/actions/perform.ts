import { Preview } from "../../operations/shared/preview.ts";
import { errorType, logger } from "../../util/log.ts";
import { type Fields, href, type PageContext, RequestError, required, requireIds, withUserInput } from "../request.ts";
import { type Action, selectionOf } from "./action.ts";

const log = logger(["dashboard"]);

/** Runs and logs a confirmed action. Returns the URL of the page that shows its result. */
export async function perform(
  name: string,
  action: Action,
  context: PageContext,
): Promise<string> {
  const { actor, fields, core } = context;
  // Row ids repeat among outboxes, so a preview from another one would select unrelated rows.
  if ((fields.previewedIn ?? core.name) !== core.name) {
    throw new RequestError(403, "This was previewed in another outbox. Preview the action again.");
  }
  requireIds(fields);
  const limit = Number(required(fields, "count"));
  const selection = { ...selectionOf(action, fields) };
  for (const field of action.personalSelectors ?? []) if (field in selection) selection[field] = "[erased]";
  const entry = { actor, action: name, selection, reason: action.reason && fields.reason };
  try {
    // A script that posts without a preview is limited by its count alone.
    const preview = await withUserInput(() => fields.preview ? Preview.decode(fields.preview) : undefined);
    const { count, held, url } = await withUserInput(() => action.run(context, { ...preview?.options, limit }));
    const skipped = Math.min(preview?.size ?? 0, limit) - count;
    log.info("{actor} ran {action} on {selection}: {count} affected", { ...entry, count });
    return url ?? returnUrl(context, {
      done: name,
      count: String(count),
      ...skipped > 0 && { skipped: String(skipped) },
      ...held && { held: String(held) },
      // The time leaves out the deliveries of the same group that were cancelled earlier.
      ...action.offersRestore && count > 0 &&
        { restore: href("restore", { ...selection, since: new Date(context.nowMs).toISOString() }) },
    });
  } catch (error) {
    // Earlier batches may have committed.
    log.warn("{actor} ran {action} on {selection}: failed with {error}", { ...entry, error: errorType(error) });
    throw error;
  }
}

/** The page that shows what an action changes. */
export function returnUrl({ core, fields }: PageContext, result: Fields = {}): string {
  const { back, event, receiver, consumer } = fields;
  // Re-encoded as a query, so that it cannot lead off the dashboard.
  if (back !== undefined) {
    return `?${new URLSearchParams([...new URLSearchParams(back), ...Object.entries(result)] as [string, string][])}`;
  }
  if (event !== undefined) return href("event", { id: event, ...result });
  // An undeclared receiver's page disappears with its backlog.
  if (receiver && core.registry.durableKeys.includes(receiver)) return href("receiver", { key: receiver, ...result });
  return href(consumer === undefined ? "overview" : "failures", result);
}
