import process from "node:process";
import { lineBreak, type Message, text } from "@optique/core/message";
import { map } from "@optique/core/modifiers";
import type { Parser } from "@optique/core/parser";
import { command, type CommandOptions } from "@optique/core/primitives";
import type { CommandName } from "./command_names.ts";
import { type App, type AppRequest, openApp, requireMigrated } from "./open_app.ts";
import { isTerminal, type Lines, printLines, widthOf } from "./output.ts";
import { withOutboxName } from "../util/outbox_name.ts";

/** A subcommand: its argument parser and its action. */
export interface Command {
  readonly name: string;
  readonly parser: Parser<"sync", unknown, unknown>;
  /** Returns the exit code; undefined means 0. */
  execute(args: unknown): Promise<number | void>;
}

/** Defines a command whose argument type is inferred from its parser. */
export function defineCommand<Arguments extends object>(
  name: CommandName,
  parser: Parser<"sync", Arguments, unknown>,
  help: CommandOptions,
  execute: (args: Arguments) => Promise<number | void>,
): Command {
  return {
    name,
    parser: command(name, map(parser, (args) => ({ ...args, command: name })), help),
    execute: (args) => execute(args as Arguments),
  };
}

/** Runs work on an application whose database has every migration, and closes it afterwards. */
export async function withApp<R>(request: AppRequest, work: (app: App) => Promise<R>): Promise<R> {
  const app = await openApp(request);
  try {
    return await withOutboxName(app.outboxName, async () => {
      await requireMigrated(app);
      return await work(app);
    });
  } finally {
    await app.outbox.close();
  }
}

/** Prints text on a terminal, and JSON otherwise or on request. */
export async function printResult(
  json: boolean,
  document: unknown,
  text: (width: number | undefined) => Lines,
): Promise<void> {
  const isText = !json && isTerminal(process.stdout);
  await printLines(isText ? text(widthOf(process.stdout)) : JSON.stringify(document, null, 2).split("\n"));
}

type Example = readonly [line: string, use: string];

/** Formats help examples, each below its description: side by side they would not fit a terminal. */
export function examples(...all: readonly Example[]): Message {
  return listed(all, "");
}

/** Formats examples as a footer, since subcommand help has no examples section. */
export function exampleFooter(...all: readonly Example[]): Message {
  return [text("Examples:"), lineBreak(), ...listed(all, "  ")];
}

function listed(all: readonly Example[], margin: string): Message {
  const lines = all.flatMap(([line, use]) => [`# ${use}`, line]);
  return lines.flatMap((line, index) => [...index === 0 ? [] : [lineBreak()], text(margin + line)]);
}
