// Tells which events have private fields. For an event that is not declared here, other processes have recorded that.
import { DEFAULT_APP, type OutboxSetup } from "../../core.ts";
import { listensTo } from "../../declaration/receiver.ts";
import type { DeclarationRecord } from "../../storage/contract/applications.ts";
import type { InboxMessage } from "../../storage/contract/inbox.ts";
import { ERASED_SUFFIX } from "../../storage/contract/erased.ts";
import { isRecorded, type PrivateEvent, privateEventsIn } from "../../announcing/declarations.ts";
import { eventsOfTopic } from "./shown_payload.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";

type Message = Pick<InboxMessage, "consumer" | "topic">;

/** Answers for one operation, and reads the stored declarations at most once. */
export class PrivateEvents {
  readonly #core: OutboxSetup;
  #stored: Promise<readonly DeclarationRecord[]> | undefined;

  constructor(core: OutboxSetup) {
    this.#core = core;
  }

  /** Whether the event with this stored name may have private fields. A deleted one, whose name is null, may have had. */
  async includes(storedName: string | null): Promise<boolean> {
    if (storedName === null) return await this.mayReach(undefined);
    const { events } = this.#core.registry;
    const isErased = storedName.endsWith(ERASED_SUFFIX) && !events.has(storedName);
    const name = isErased ? storedName.slice(0, -ERASED_SUFFIX.length) : storedName;
    const declared = events.get(name);
    if (declared) return declared.private.length > 0;
    if ((await this.#undeclared()).some((event) => event.name === name)) return true;
    // Declarations are written in the background, so an event that has none yet may have private fields.
    return !isRecorded(name, await this.#declarations());
  }

  /** Whether a message may have private fields. */
  async includesMessage(message: Message): Promise<boolean> {
    return this.#pathsOf(message.topic).length > 0 || await this.hasUnknownFields(message);
  }

  /**
   * Whether another process has recorded private fields for a message's topic that cannot be found from here. If the
   * message's consumer is listed here, an event that has private fields here replaces what earlier releases of this
   * application recorded for it. An application without a name cannot tell those from another application's records.
   */
  async hasUnknownFields({ consumer, topic }: Message): Promise<boolean> {
    const isListed = this.#core.consumers.get(consumer)?.events.has(topic);
    const replacing = isListed ? eventsOfTopic(this.#core, topic).filter((event) => event.private.length > 0) : [];
    const known = this.#pathsOf(topic);
    const ownApp = this.#core.identity.app;
    const isReplaced = (app: string, name: string): boolean =>
      app === ownApp && app !== DEFAULT_APP && replacing.some((event) => event.name === name);
    return privateEventsIn(await this.#declarations()).some(({ app, name, topics, paths, hasDecoder }) =>
      (name === topic || topics.includes(topic)) && !isReplaced(app, name) &&
      (hasDecoder && !isListed || !paths.every((path) => known.includes(path)))
    );
  }

  /** Whether a message's consumer has its own `decode`. If it is not listed here, any consumer of the topic counts. */
  async hasDecoder({ consumer, topic }: Message): Promise<boolean> {
    const listed = this.#core.consumers.get(consumer);
    if (listed?.decodeStored) return true;
    if (listed?.events.has(topic)) return false;
    return privateEventsIn(await this.#declarations()).some((event) =>
      event.hasDecoder && event.topics.includes(topic)
    );
  }

  /** Whether a receiver may get an event with private fields. One that is not listed here may get any event. */
  async mayReach(receiverKey: string | undefined): Promise<boolean> {
    const { events, receivers } = this.#core.registry;
    const receiver = receivers.get(receiverKey ?? "");
    return events.values().some((event) => event.private.length > 0 && (!receiver || listensTo(receiver, event))) ||
      (await this.#undeclared()).length > 0;
  }

  /** The same, but also true if the receiver is not listed here, because its events may not be recorded yet. */
  async needsLookup(receiverKey: string): Promise<boolean> {
    return !this.#core.registry.receivers.has(receiverKey) || await this.mayReach(receiverKey);
  }

  #pathsOf(topic: string): string[] {
    return eventsOfTopic(this.#core, topic).flatMap((event) => event.private);
  }

  async #undeclared(): Promise<PrivateEvent[]> {
    return privateEventsIn(await this.#declarations()).filter(({ name }) => !this.#core.registry.events.has(name));
  }

  #declarations(): Promise<readonly DeclarationRecord[]> {
    return this.#stored ??= this.#core.storage.queries(applicationQueries).declarations();
  }
}
