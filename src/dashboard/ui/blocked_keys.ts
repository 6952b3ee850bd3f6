// The banners and the card that say that an ordering key is held up, and lead to the cause.
import { html } from "hono/html";
import type { DeliveryDetail } from "../../operations/inspect/show_delivery.ts";
import { type BlockedKey, causesOfBlockedKeys } from "../../operations/summaries/blocked_keys.ts";
import { MAX_COUNTED_KEYS, type ReceiverSummary } from "../../operations/summaries/receivers.ts";
import type { BlockedKeys } from "../../storage/contract/ordered.ts";
import { currentUrl, type PageContext } from "../request.ts";
import {
  actionButton,
  card,
  code,
  type Content,
  deliveryLink,
  type Html,
  link,
  muted,
  note,
  table,
} from "./components.ts";
import { formatCount, plural } from "./format.ts";

const KEYS_IN_BANNER = 3;
const KEYS_IN_CARD = 10;
const MAX_LINKED_DELIVERIES = 3;

/** One banner for each receiver whose deliveries wait behind a dead one. */
export async function blockedKeyBanners(
  { core, fields }: PageContext,
  receivers: readonly ReceiverSummary[],
): Promise<Html[]> {
  const banners: Html[] = [];
  for (const summary of receivers) {
    const { receiverKey, blocked } = summary;
    if (blocked === null) continue;
    const causes = await causesOfBlockedKeys(core, summary, KEYS_IN_BANNER);
    const named = causes.map((cause, index) => [index > 0 && ", ", code(cause.key), describeCause(cause)]);
    const hasMore = blocked.first.length > causes.length;
    // On SQLite and MySQL, the targets of a few keys can fill the list and hide other keys.
    const isPartial = hasMore || blocked.keys > MAX_COUNTED_KEYS;
    const end = isPartial ? `, and ${hasMore ? "more" : "possibly more"}.` : ".";
    const text = [` has ${blockedCount(blocked)}: `, named, end];
    const more = isPartial && fields.page !== "receiver" && link("See receiver", "receiver", { key: receiverKey });
    banners.push(html`<div class="banner bad"><p><strong>${receiverKey}</strong>${text}</p>${more}</div>`);
  }
  return banners;
}

/** The first of the keys that a receiver's banner counts, with their repairs. */
export async function blockedKeysCard(context: PageContext, summary: ReceiverSummary): Promise<Content> {
  const { receiverKey: receiver, blocked } = summary;
  if (blocked === null) return null;
  const causes = await causesOfBlockedKeys(context.core, summary, KEYS_IN_CARD);
  const rows = causes.map(({ key, deadDeliveryIds }) => [
    link(code(key), "deliveries", { receiver, key }),
    deliveryLinks(deadDeliveryIds),
    actionButton(context, "Unblock", "unblock", { receiver, key }),
  ]);
  const isPartial = blocked.first.length > rows.length || blocked.keys > MAX_COUNTED_KEYS;
  return card("Blocked keys", [
    table({ Key: "", "Blocked by": "", Action: "number" }, rows),
    isPartial && note(`These are the first ${rows.length}.`),
  ], muted(blockedCount(blocked)));
}

/** `outboxHealth` counts a key once for each of its targets, so that number is given too if it differs. */
function blockedCount({ keys, first }: BlockedKeys): string {
  const counted = plural(keys, "blocked key");
  if (first.length === Math.min(keys, MAX_COUNTED_KEYS)) return counted;
  if (keys > MAX_COUNTED_KEYS) return `${counted}, counting each target`;
  return `${plural(first.length, "blocked key")} (${formatCount(keys)} counting each target)`;
}

/** Of several dead deliveries, only some may have work behind them, so none is singled out. */
function describeCause({ deadDeliveryIds: ids }: BlockedKey): Content {
  if (ids.length === 0) return null;
  if (ids.length === 1) return [" waits behind ", deliveryLink(ids[0]!, `dead delivery ${ids[0]}`)];
  return [` is blocked by ${ids.length} dead deliveries (`, deliveryLinks(ids), ")"];
}

/** Links to each, because a list of the key's dead deliveries also has those that an operator has skipped. */
function deliveryLinks(ids: readonly string[]): Content {
  const links = ids.slice(0, MAX_LINKED_DELIVERIES).map((id, index) => [index > 0 && ", ", deliveryLink(id)]);
  return [links, ids.length > links.length && ` and ${formatCount(ids.length - links.length)} more`];
}

/** Says that a delivery holds up its key, or which dead delivery holds it up. */
export function keyHoldBanner(context: PageContext, delivery: DeliveryDetail): Content {
  const { keyHold, receiverKey: receiver, target, status } = delivery;
  if (keyHold === null) return null;
  const { key } = keyHold;
  const itsKey = [key === null ? "its key" : ["the key ", code(key)], target && ` for target ${target}`];
  // A link and not a count, because a search by key reads every event.
  const owed = key !== null &&
    link("See the key's owed deliveries", "deliveries", { receiver, target: target || undefined, key, status: "owed" });
  switch (keyHold.kind) {
    case "blocking": {
      const heading = html`<strong>This delivery blocks ${itsKey}.</strong>`;
      const advice = key === null
        ? "Later deliveries wait until you dismiss it."
        : `Later deliveries wait until you requeue or dismiss it, or unblock the key${target && " for all targets"}.`;
      const unblock = key !== null &&
        actionButton(context, "Unblock", "unblock", { receiver, key, back: currentUrl(context) });
      return html`<div class="banner bad"><p>${heading} ${advice} ${owed}</p>${unblock}</div>`;
    }
    case "blocked": {
      const cause = deliveryLink(keyHold.deadDeliveryId, `Dead delivery ${keyHold.deadDeliveryId}`);
      return html`
        <div class="banner bad">
          <p>${cause} blocks ${itsKey}, so this delivery cannot run.</p>
        </div>
      `;
    }
    case "first": {
      const text = ["Until this delivery ends, it holds up later deliveries of ", itsKey, ". ", owed];
      return html`
        <div class="banner ${status === "failed" ? "warn" : "quiet"}">
          <p>${text}</p>
        </div>
      `;
    }
  }
}
