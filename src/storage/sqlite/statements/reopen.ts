import { DELIVERY, part } from "../shapes.ts";
import { dueOf, isIntact, nowOr, resetToPending, type Tables } from "./fragments.ts";

/** The statements of `reopen`. `appendMissing` in fire.ts adds missing deliveries. */
export function reopenStatements({ events, deliveries, successes, eventIndex }: Tables) {
  const wanted = (name: typeof DELIVERY[number]) => part("w.value", DELIVERY, name);
  const due = dueOf("w.value", nowOr(2));
  // Matches by digest, because the target is not indexed.
  const isWanted = `d.event_id = (${wanted("eventId")}) and d.receiver_key = (${wanted("receiverKey")})
      and d.target_digest = unhex(${wanted("targetDigest")})
      and exists (select 1 from ${events} e where e.id = d.event_id and ${isIntact("e")})`;

  return {
    // Saves each receiver's last success before `reopen` clears `completed_at`.
    rememberReopened: `
    insert into ${successes} (receiver_key, last_succeeded_at)
    select d.receiver_key, max(d.completed_at)
    from json_each(?1) w cross join ${deliveries} d indexed by ${eventIndex} on ${isWanted}
    where d.status = 'succeeded' group by d.receiver_key
    on conflict (receiver_key) do update set last_succeeded_at = max(last_succeeded_at, excluded.last_succeeded_at)`,
    // Owed rows and their claims are unchanged.
    reopen: `
    update ${deliveries} as d indexed by ${eventIndex} set max_attempts = ${wanted("maxAttempts")},
      order_key = ${wanted("orderKey")}, ${resetToPending(nowOr(2), due)}
    from json_each(?1) w where ${isWanted} and d.completed_at is not null
    returning 1 as row`,
    // Dry run of `reopen` and `appendMissing`.
    countReopen: `
    select json_array(coalesce(sum(state = 'ended'), 0), coalesce(sum(state = 'missing'), 0)) as row from (
      select coalesce((select iif(d.completed_at is null, 'owed', 'ended')
        from ${deliveries} d indexed by ${eventIndex} where ${isWanted}), 'missing') as state
      from json_each(?1) w where exists (select 1 from ${events} e where e.id = (${wanted("eventId")}) and ${
      isIntact("e")
    }))`,
  };
}
