import { type Mutant, mutantsOf } from "./mutant.ts";

const CASES = "tests/core/outbox/virtual_time.test.ts";
const SECRETS = "tests/core/util/secrets.test.ts";

/** What keeps secrets and private values from being stored or shown, and a masked value from selecting other rows. */
export const privacyMutants: readonly Mutant[] = [
  ...mutantsOf("src/brokers/webhook/content_type.ts", "tests/core/publishing/content_type.test.ts", [
    [
      "privacy: webhooks are plain JSON",
      "(!wanted) return PLAIN_JSON",
      "(!wanted) return message.contentType",
      "letter case",
    ],
  ]),
  ...mutantsOf("src/util/secrets.ts", SECRETS, [
    ["privacy: a cut URL is hidden", "(mayBeCut || ", "(", "wherever a stored error was cut"],
    ["privacy: a split password is hidden", "isCut || isSplit", "isCut", "12#hush"],
    ["privacy: any password is hidden", "isSplit || NOT_A_PORT.test(hostAndPort)", "false", "of any password"],
    ["privacy: a named value is hidden", ".replace(UNQUOTED_SECRET, hideUnlessProse)", "", "wrong password"],
  ]),
  ...mutantsOf("src/retry/error_text.ts", CASES, [
    ["privacy: last_error is cleaned", "clean(text, MAX_LENGTH)", "text", "are not stored or logged"],
  ]),
  ...mutantsOf("src/operations/inspect/list_deliveries.ts", CASES, [
    ["privacy: a search sees no secret", "(shownError(stored) ??", "(stored ??", "cannot be searched for"],
  ]),
  ...mutantsOf("src/announcing/declarations.ts", CASES, [
    ["privacy: private events are recorded", "...privateEventsOf(declarant),", "", "does not declare their event"],
  ]),
  ...mutantsOf("src/operations/shared/references.ts", CASES, [
    ["privacy: a reference keeps its kind", "reference.field !== field", "false", "of another kind"],
    ["privacy: a reference names its event", "delivery.eventId === eventId && ", "", "of another kind"],
    ["privacy: a stale reference is refused", "if (!stored) {", "if (false) {", "whose row is gone"],
    ["privacy: a pause keeps its reference", "-${group.length}", "", "stand for another one"],
  ]),
  ...mutantsOf("src/operations/inspect/masks.ts", CASES, [
    ["privacy: a lookalike gets its own reference", " && !referenceIn(text)", "", "only looks masked"],
    ["privacy: a pause hides its target", "!ids.has(index)", "!ids.get(index)", "no delivery left"],
  ]),
  ...mutantsOf("src/operations/inspect/private_events.ts", CASES, [
    [
      "privacy: an unrecorded event is masked",
      "!isRecorded(",
      "false && isRecorded(",
      "before any process has recorded",
    ],
    [
      "privacy: an unlisted receiver is looked up",
      "!this.#core.registry.receivers.has(receiverKey) || ",
      "",
      "before any process has recorded",
    ],
  ]),
];
