import type { Backend } from "./backends.ts";
import { blockedCountTests } from "./blocked_counts.ts";
import { confirmTests } from "./confirm.ts";
import { deliveryPageTests } from "./deliveries.ts";
import { singleDeliveryTests } from "./delivery.ts";
import { erasureTests } from "./erasure.ts";
import { exactCountTests } from "./exact.ts";
import { inputTests } from "./input.ts";
import { messagePageTests } from "./messages.ts";
import { owedMessageTests } from "./owed_messages.ts";
import { pageTests } from "./pages.ts";
import { previewTests } from "./preview.ts";
import { privacyTests } from "./privacy.ts";
import { runningDeliveryTests } from "./running.ts";

/** Registers the tests of the dashboard's pages and forms on one database. */
export function dashboardSuite(backend: Backend): void {
  blockedCountTests(backend);
  confirmTests(backend);
  deliveryPageTests(backend);
  erasureTests(backend);
  exactCountTests(backend);
  inputTests(backend);
  messagePageTests(backend);
  owedMessageTests(backend);
  pageTests(backend);
  previewTests(backend);
  privacyTests(backend);
  runningDeliveryTests(backend);
  singleDeliveryTests(backend);
}
