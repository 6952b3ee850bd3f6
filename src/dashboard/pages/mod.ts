import type { PageContext } from "../request.ts";
import type { Page } from "../ui/layout.ts";
import { deliveriesPage } from "./deliveries.ts";
import { deliveryPage } from "./delivery.ts";
import { eventPage } from "./event.ts";
import { eventsPage } from "./events.ts";
import { failuresPage } from "./failures.ts";
import { flowPage } from "./flow.ts";
import { messagePage } from "./message.ts";
import { messagesPage } from "./messages.ts";
import { overviewPage } from "./overview.ts";
import { receiverPage } from "./receiver.ts";
import { targetsPage } from "./targets.ts";
import { workersPage } from "./workers.ts";

/** The pages that change nothing, by name. */
export const PAGES: Readonly<Record<string, (context: PageContext) => Promise<Page>>> = {
  overview: overviewPage,
  receiver: receiverPage,
  failures: failuresPage,
  deliveries: deliveriesPage,
  delivery: deliveryPage,
  targets: targetsPage,
  events: eventsPage,
  event: eventPage,
  messages: messagesPage,
  message: messagePage,
  flow: flowPage,
  workers: workersPage,
};
