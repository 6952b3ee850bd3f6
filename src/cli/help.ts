/** The page of `owed --help`. Each command defines its own help beside its parser. */
import { type DocEntry, type DocPage, type DocSection, formatDocPage } from "@optique/core/doc";
import { message, text } from "@optique/core/message";
import { examples } from "./command.ts";
import { commandGroups } from "./command_names.ts";
import { exitCodeMeanings } from "./exit_codes.ts";
import { DEFAULT_HOST, DEFAULT_PORT } from "./http.ts";

/** The options that `extractCommonOptions` removes before the parser sees them. */
const COMMON_OPTIONS: readonly DocEntry[] = [
  {
    term: { type: "option", names: ["--env-file"], metavar: "PATH" },
    description: message`Load environment variables from a file.`,
  },
  {
    term: { type: "option", names: ["--outbox"], metavar: "NAME" },
    description: message`Choose one, if APP exports an object of outboxes by name. Without it, run, migrate, check \
and status cover them all.`,
  },
];

/** A test compares these with the variables that the source reads, and with docs/reference/configuration.md. */
const VARIABLES = {
  DATABASE_URL: "The database, unless APP builds its own storage: postgres://, mysql://, file:, :memory:, libsql://, " +
    "http(s):// or ws(s)://. Only :memory: is migrated automatically.",
  "PG*": "Postgres settings that the URL omits, as in libpq.",
  TURSO_AUTH_TOKEN: "The token for a libSQL server.",
  OWED_SCHEMA: "The Postgres schema. Default: owed.",
  OWED_PREFIX: "The table prefix on MySQL and libSQL. Default: owed_.",
  OWED_MAX_CONNECTIONS: "The most connections to open to Postgres or MySQL.",
  OWED_HOST: `The address for probes and metrics. Default: ${DEFAULT_HOST}.`,
  OWED_PORT: `The port for probes and metrics. Default: ${DEFAULT_PORT}.`,
  OWED_DASHBOARD_TOKEN: "The token for signing in to the dashboard.",
  OWED_DELIVER_TOKEN: "Enables POST /deliver for callers with this token.",
  OWED_LOG: "The log level, such as debug or off. Default: info.",
  NO_COLOR: "Turns colours off.",
};

const OPENING = {
  brief: message`Delivers the events in an application's outbox.`,
  // Listing every command's options here would push the commands off the screen.
  usage: (["COMMAND", "OPTIONS", "APP"] as const)
    .map((metavar) => ({ type: "optional", terms: [{ type: "argument", metavar }] })),
  description: message`APP is a module that exports your outbox, or a function that creates one from a storage, as \
${"outbox"} or as its default export. For a command's options and examples, run owed COMMAND --help.`,
} as const satisfies Partial<DocPage>;

const EXAMPLES = examples(
  ["owed ./shop/outbox.ts", "deliver until stopped"],
  ["owed migrate ./shop/outbox.ts", "before a release"],
  ["owed status ./shop/outbox.ts", "what is owed, and for how long"],
);

/** How the terminal shows text. Without `maxWidth`, lines are not wrapped. */
export interface HelpLayout {
  readonly colors: boolean;
  readonly maxWidth?: number;
}

/** Whether the parser generated this page for `owed --help`, rather than for one command. */
export function isMainHelp({ sections }: DocPage): boolean {
  return sections.some(({ entries }) => entries.some((entry) => isCommand(entry, "run")));
}

/** Formats `owed --help` from the parser's own page, which lists the commands and its options in one section. */
export function formatMainHelp(generated: DocPage, layout: HelpLayout): string {
  const entries = generated.sections.flatMap((section) => section.entries);
  const commands = Object.entries(commandGroups).map(([title, names]): DocSection => ({
    title,
    entries: names.flatMap((name) => entries.filter((entry) => isCommand(entry, name))),
  }));
  const options = [...COMMON_OPTIONS, ...entries.filter(({ term }) => term.type === "option")];
  // A page has one column width. Separate pages keep the variables' long names from narrowing the other lists.
  const pages: readonly DocPage[] = [
    { ...OPENING, sections: commands },
    { sections: [{ title: "Common options", entries: options }] },
    { sections: [listOf("Environment variables", Object.entries(VARIABLES))] },
    { sections: [listOf("Exit codes", exitCodeMeanings)], examples: EXAMPLES },
  ];
  return pages.map((page) => formatDocPage("owed", page, { ...layout, termWidth: "auto" })).join("").trimEnd();
}

function isCommand({ term }: DocEntry, name: string): boolean {
  return term.type === "command" && term.name === name;
}

function listOf(title: string, rows: readonly (readonly [name: string, meaning: string])[]): DocSection {
  return {
    title,
    entries: rows.map(([value, meaning]) => ({ term: { type: "literal", value }, description: [text(meaning)] })),
  };
}
