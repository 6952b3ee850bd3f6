/**
 * `from` clauses that find rows from lists of any length. A join probes an index once for each value, where a long `in`
 * list would exceed the optimizer's memory and scan the table. Each function takes the alias to give its rows.
 */
import { isDeliveryId } from "../../../contract/keys.ts";
import type { MysqlTables } from "../../identifiers.ts";
import { escapedSql, raw, type SqlText } from "../../escaped_sql.ts";

// JSON paths. Plain literals would have the connection's character set, and MySQL rejects binary ones.
const EACH_ELEMENT = raw("_utf8mb4'$[*]'");
const WHOLE_ELEMENT = raw("_utf8mb4'$'");

/** The distinct strings of a list, in order, as a table with the one column `item`. */
export function textList(alias: string, values: readonly string[]): SqlText {
  return escapedSql`json_table(
    ${JSON.stringify([...new Set(values)])},
    ${EACH_ELEMENT} columns (item varchar(320) character set utf8mb4 collate utf8mb4_0900_bin path ${WHOLE_ELEMENT})
  ) ${raw(alias)}`;
}

/** The events with these ids. */
export function listedEvents({ events }: MysqlTables, alias: string, ids: readonly string[]): SqlText {
  const event = raw(alias);
  return escapedSql`${textList("listed", ids)}
    straight_join ${events} ${event} force index (primary) on ${event}.id = listed.item`;
}

/** The deliveries with these ids. A malformed id matches none. */
export function listedDeliveries({ deliveries }: MysqlTables, alias: string, ids: readonly string[]): SqlText {
  const delivery = raw(alias);
  const distinctIds = new Set(ids.filter(isDeliveryId).map(BigInt));
  const jsonArray = `[${[...distinctIds].join(",")}]`;
  return escapedSql`json_table(${jsonArray}, ${EACH_ELEMENT} columns (item bigint path ${WHOLE_ELEMENT})) listed
    straight_join ${deliveries} ${delivery} force index (primary) on ${delivery}.id = listed.item`;
}

/** The deliveries of these events. */
export function deliveriesOfEvents({ deliveries }: MysqlTables, alias: string, eventIds: readonly string[]): SqlText {
  const delivery = raw(alias);
  return escapedSql`${textList("listed", eventIds)}
    straight_join ${deliveries} ${delivery} force index (event) on ${delivery}.event_id = listed.item`;
}
