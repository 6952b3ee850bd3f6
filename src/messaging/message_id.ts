/** A message's id is its event's id, unless the event is sent as several messages. */
import { uuidv5 } from "../util/uuid.ts";

/** Ids differ by target, because one service may receive for several targets and deduplicate by message id. */
export function messageIdOfTarget(eventId: string, target: string): string {
  return uuidv5(eventId, `target ${target}`);
}

/** The id of an additional version; see `alsoAs`. */
export function messageIdOfVersion(eventId: string, version: number): string {
  return uuidv5(eventId, `version ${version}`);
}

/** Whether a UUID was derived by the functions above, which give version 5. Event ids have version 7. */
export function isDerivedMessageId(uuid: string): boolean {
  return uuid[14] === "5";
}
