import type { StorageApplications } from "../applications.ts";
import { rejectionScope } from "../shared/errors.ts";
import { instant, text } from "./columns.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { sql } from "./template.ts";

/** Implements `StorageApplications`. */
export function applicationsOn(runner: Runner): StorageApplications {
  const db = runner.dialect;
  return {
    async declare(app, declarations, now) {
      await runner.on("record the declarations").run("declare", { app, declarations, now });
    },

    async declarations() {
      try {
        return await new Reader(runner, "read the declarations").rows({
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
      } catch (error) {
        // Schemas and roles that were made for an earlier release must keep working.
        if (rejectionScope(error) === "statement") return [];
        throw error;
      }
    },

    lastAnnouncements: () =>
      new Reader(runner, "read the announcements", "relay").rows({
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
      }),
  };
}
