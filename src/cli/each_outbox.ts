import process from "node:process";
import { withOutboxName } from "../util/outbox_name.ts";
import { printResult } from "./command.ts";
import { exitCodes } from "./exit_codes.ts";
import { type App, type AppRequest, openApps } from "./open_app.ts";
import { isTerminal, type Lines, printLines, widthOf } from "./output.ts";
import { formatError, reportFailure } from "./report_failure.ts";

/** What a command found or did in one outbox. */
export interface Report {
  /** Absent if the command prints only text. */
  readonly document?: object;
  readonly text: (width: number | undefined) => Lines;
  /** The exit code; 0 by default. */
  readonly code?: number;
}

/**
 * Runs a command on each of the application's outboxes, and returns the highest exit code. They take turns, since they
 * may share a pool or a server. One that fails is reported, and stops no other.
 *
 * @param json the `--json` flag; null if the command prints only text
 */
export async function reportOnEach(
  request: AppRequest,
  json: boolean | null,
  work: (app: App) => Promise<Report>,
): Promise<number> {
  const { apps, isRecord } = await openApps(request);
  const isText = json === null || !json && isTerminal(process.stdout);
  const documents = new Map<string | undefined, unknown>();
  let worst: number = exitCodes.ok;
  for (const app of apps) {
    await withOutboxName(app.outboxName, async () => {
      try {
        const { document, text, code = exitCodes.ok } = await work(app);
        worst = Math.max(worst, code);
        documents.set(app.outboxName, document);
        if (isText) await printLines([isRecord ? `${app.outboxName}:` : [], text(widthOf(process.stdout))].flat());
        if (isText && json !== null && app !== apps.at(-1)) await printLines("");
      } catch (error) {
        if (!isRecord) throw error;
        worst = Math.max(worst, reportFailure(error));
        documents.set(app.outboxName, { error: formatError(error) });
      } finally {
        await app.outbox.close();
      }
    });
  }
  const all = { ok: worst === exitCodes.ok, outboxes: Object.fromEntries(documents) };
  if (!isText) await printResult(true, isRecord ? all : documents.get(apps[0]!.outboxName), () => []);
  return worst;
}
