import { Hono } from "hono";
import { errorType } from "../util/log.ts";

/**
 * Answers for a command that has no outbox yet: it is alive, and ready for nothing.
 *
 * @param findError returns the database error that it is waiting on, if any
 */
export function createStartingApp(findError: () => unknown): Hono {
  const headers = { "cache-control": "no-store" };
  const app = new Hono();
  app.get("/livez", (c) => c.json({ status: "alive", loops: [] }, 200, headers));
  app.get("/metrics", (c) => c.text("# TYPE owed_up gauge\nowed_up 0\n", 200, headers));
  app.all("*", (c) => {
    const error = findError();
    const problem = error === undefined
      ? "the relay is starting"
      : `work is waiting for the database (${errorType(error)})`;
    return c.json({ status: "unavailable", problem }, 503, headers);
  });
  return app;
}
