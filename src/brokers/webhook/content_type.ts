import type { OutgoingMessage } from "../../messaging/broker.ts";
import { mediaTypeOf } from "../../messaging/content.ts";
import { logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";

const log = logger(["publishing"]);

const CLOUD_EVENT = "application/cloudevents+json";
const JSON_TYPE = /^application\/(?:[\w.-]+\+)?json *(?:;[ -~]*)?$/i;

/** Chooses the content type of one broker's requests, and explains a refusal of it. Never quotes a header's value. */
export class ContentTypes {
  readonly #broker: string;

  constructor(broker: string) {
    this.#broker = broker;
  }

  /**
   * Lets the application's header give a structured CloudEvent another JSON type. Any other change would break programs
   * whose header was ignored up to 0.7.0: the other formats are `application/json` already, and under another type a
   * reader may skip them, or take an envelope for a CloudEvent.
   */
  choose({ contentType }: OutgoingMessage, header: string | null | undefined): string {
    // `Headers` joins the values of names that differ in case. The last one wins, as in an object.
    const wanted = header?.split(/, (?=\w+\/)/).at(-1);
    if (!wanted) return contentType;
    if (contentType === CLOUD_EVENT && JSON_TYPE.test(wanted)) return wanted;
    if (mediaTypeOf(wanted) === mediaTypeOf(contentType)) return contentType;
    warnOnce(this, "ignored header", null, () => {
      log.warn(
        "broker {broker} ignores the content-type in headers, and sends {contentType}. Remove the header, or use a " +
          'JSON type with format: "cloudevents"',
        { broker: this.#broker, contentType },
      );
    });
    return contentType;
  }

  /** Returns the remedy for a 415. Also logs it once, because the log of a failure omits the error's message. */
  explainRefusal(message: OutgoingMessage, sentType: string): string {
    const remedy = remedyFor(message, sentType);
    warnOnce(this, "refused", remedy, () => {
      log.warn("an endpoint of broker {broker} answered 415. {remedy}", { broker: this.#broker, remedy });
    });
    return remedy;
  }
}

function remedyFor({ contentType }: OutgoingMessage, sentType: string): string {
  if (mediaTypeOf(sentType) === CLOUD_EVENT) {
    return `If it does not accept ${CLOUD_EVENT}, set headers: { "content-type": "application/json" }`;
  }
  const change = contentType === CLOUD_EVENT ? "remove content-type from headers" : 'use format: "cloudevents"';
  return `If it expects ${CLOUD_EVENT}, ${change}`;
}
