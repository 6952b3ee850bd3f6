// Reads ids as people paste them: in any case, in quotes, or with the label that a log or a page puts before them.
import { isDeliveryId } from "../storage/contract/keys.ts";
import { isEventId } from "../util/uuid.ts";

const UUID = /(?<![\da-f])([\da-f]{8})-?([\da-f]{4})-?([\da-f]{4})-?([\da-f]{4})-?([\da-f]{12})(?![\da-f])/gi;

/** The form of one kind of id. */
interface IdFormat {
  /** Returns the id in the text, or undefined if there is not exactly one. */
  read(text: string): string | undefined;
  /** Does not quote the text, which may be someone's key in the wrong field. */
  readonly problem: string;
}

/** An event's id. */
export const EVENT_ID: IdFormat = {
  read(text) {
    const ids = [...text.matchAll(UUID)].map((match) => match.slice(1).join("-").toLowerCase());
    return ids.length === 1 ? ids.find(isEventId) : undefined;
  },
  problem: "That is not an event id. Paste one whole id, such as 01998a3e-5f00-7c21-8b4e-2f6a9d0c1e57.",
};

/** A delivery's id. */
export const DELIVERY_ID: IdFormat = {
  read(text) {
    const id = unquoted(text).replace(/^(delivery\s*)?#?/i, "");
    return isDeliveryId(id) ? id : undefined;
  },
  problem: "That is not a delivery id. Enter its number, such as 1042.",
};

/** The formats of the fields that hold ids, which mean the same on every page. */
export const ID_FIELDS: Readonly<Record<string, IdFormat>> = {
  event: EVENT_ID,
  delivery: {
    read(text) {
      const ids = text.split(",").map(DELIVERY_ID.read);
      return ids.includes(undefined) ? undefined : ids.join(",");
    },
    problem: DELIVERY_ID.problem,
  },
  fingerprint: {
    read: (text) => /^(?:fingerprint\s*)?([\da-f]{8})$/.exec(unquoted(text).toLowerCase())?.[1],
    problem: "That is not a fingerprint. Paste its eight hexadecimal digits, such as 3f2a9c1e.",
  },
};

function unquoted(text: string): string {
  return text.replaceAll(/["'`]/g, "").trim().replace(/[.,;]$/, "");
}
