import type { Runner } from "../runner.ts";
import type { Declaration, DeclarationRecord, LastAnnouncement } from "../../contract/applications.ts";
import type { Instant } from "../../../util/instant.ts";
import type { StorageTransaction } from "../../contract/transaction.ts";
import { Reader } from "../reader.ts";
import { sql } from "../template.ts";
import { instant, text } from "../columns.ts";

/** What the applications that use these tables have recorded about themselves. */
export function applicationQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /** Stores an application's declarations, in place of those with the same kind and name. */
    async declare(app: string, declarations: readonly Declaration[], now?: Instant): Promise<void> {
      await runner.on("record the declarations").run("declare", { app, declarations, now });
    },

    /** Returns every application's declarations. */
    declarations(route?: "relay" | "background", within?: StorageTransaction): Promise<DeclarationRecord[]> {
      return new Reader(runner, "read the declarations", within ? "work" : route, within).rows({
        sql: (columns) =>
          sql`
          select ${columns}
          from ${db.table("declarations")} declaration
          order by declaration.app, declaration.kind, declaration.name`,
        columns: {
          app: text("declaration.app"),
          kind: text("declaration.kind"),
          name: text("declaration.name"),
          lastSeen: instant("declaration.last_seen"),
          definition: text("declaration.definition"),
        },
      });
    },

    /**
     * Returns one entry for each receiver of each application.
     *
     * @param route `"relay"` never waits for a connection that a receiver holds, but may have to open another
     */
    lastAnnouncements(route: "relay" | "background", within?: StorageTransaction): Promise<LastAnnouncement[]> {
      return new Reader(runner, "read the announcements", within ? "work" : route, within).rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.table("receivers")} announcement
            group by announcement.receiver_key, announcement.app`,
        columns: {
          receiverKey: text("announcement.receiver_key"),
          app: text("announcement.app"),
          lastSeen: instant("max(announcement.last_seen)"),
        },
      });
    },
  };
}
