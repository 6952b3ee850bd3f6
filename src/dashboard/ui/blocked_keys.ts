// The banners that say that an ordering key is held up, and lead to the cause.
import { html } from "hono/html";
import type { DeliveryDetail } from "../../operations/inspect/show_delivery.ts";
import { MAX_LISTED_KEYS } from "../../operations/monitor/health.ts";
import { type BlockedKey, causesOfBlockedKeys } from "../../operations/summaries/blocked_keys.ts";
import type { ReceiverSummary } from "../../operations/summaries/receivers.ts";
import { currentUrl, type PageContext } from "../request.ts";
import { actionButton, code, type Content, deliveryLink, type Html, link } from "./components.ts";
import { plural } from "./format.ts";

/** One banner for each receiver whose deliveries wait behind a dead one. */
export async function blockedKeyBanners(
  { core, fields }: PageContext,
  receivers: readonly ReceiverSummary[],
): Promise<Html[]> {
  const banners: Html[] = [];
  for (const summary of receivers) {
    const { receiverKey, blocked } = summary;
    if (blocked === null) continue;
    const causes = await causesOfBlockedKeys(core, summary);
    const named = causes.map((cause, index) => [index > 0 && ", ", code(cause.key), linkToCause(receiverKey, cause)]);
    const hasMore = blocked.first.length > causes.length;
    // A key counts once for each of its targets. On SQLite and MySQL, those can fill the list and hide other keys.
    const isPartial = hasMore || blocked.keys > MAX_LISTED_KEYS;
    const perTarget = blocked.first.length < Math.min(blocked.keys, MAX_LISTED_KEYS) ? ", counting each target" : "";
    const end = isPartial ? `, and ${hasMore ? "more" : "possibly more"}.` : ".";
    const text = [` has ${plural(blocked.keys, "blocked key")}${perTarget}: `, named, end];
    const more = isPartial && fields.page !== "receiver" && link("See receiver", "receiver", { key: receiverKey });
    banners.push(html`<div class="banner bad"><p><strong>${receiverKey}</strong>${text}</p>${more}</div>`);
  }
  return banners;
}

/** Of several dead deliveries, only some may have work behind them, so none is singled out. */
function linkToCause(receiver: string, { key, deadDeliveryIds: ids }: BlockedKey): Content {
  if (ids.length === 0) return null;
  if (ids.length === 1) return [" waits behind ", deliveryLink(ids[0]!, `dead delivery ${ids[0]}`)];
  return [" is blocked by ", link(`${ids.length} dead deliveries`, "deliveries", { receiver, key, status: "dead" })];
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
