import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { RELAY_READY, type StartedProcess, startProcess, whenReady } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import type { Database, Route } from "./cluster.ts";
import { type Effect, type Entry, idsOf, readJournal } from "./shop/journal.ts";
import type { ShopSettings } from "./shop/outbox.ts";

const COMMAND = new URL("../../../relay.ts", import.meta.url);
const APP = fileURLToPath(new URL("shop/outbox.ts", import.meta.url));
const WEB = new URL("shop/web.ts", import.meta.url);

/** One copy of the application in `shop/`, with its own tables: a web process and two relays. Disposal kills them. */
export class Shop implements AsyncDisposable {
  readonly route: Route;
  readonly #cluster: Database;
  readonly #folder = mkdtempSync(join(tmpdir(), "owed-shop-"));
  readonly #settings: ShopSettings;
  readonly #relays: StartedProcess[] = [];
  readonly #ended: string[] = [];
  #web: StartedProcess | undefined;
  #hasLateRelay = false;
  #requestCount = 0;
  /** When the fault began, as the log writes it. */
  #heldAt = "";

  constructor(cluster: Database, route: Route) {
    this.#cluster = cluster;
    this.route = route;
    const [journalPath, holdPath] = [join(this.#folder, "journal"), join(this.#folder, "hold")];
    this.#settings = { route, tablePrefix: cluster.table(route, ""), journalPath, holdPath };
    writeFileSync(journalPath, "");
  }

  get journal(): Entry[] {
    return readJournal(this.#settings.journalPath);
  }

  /** Everything that its processes have printed, for a failure's message. */
  get output(): string {
    return [...this.#relays, ...this.#web ? [this.#web] : []]
      .map(({ pid, stdout, stderr }) => [`--- ${this.route.name}, process ${pid}`, ...stdout, ...stderr].join("\n"))
      .join("\n");
  }

  /** Creates the tables, starts the processes, and waits until work flows. */
  async start(): Promise<void> {
    await using migration = this.#run(COMMAND, "migrate", APP);
    assert.equal((await migration.exited).code, 0, migration.stderr.join("\n"));
    for (const name of ["orders", "ledger", "payments"]) {
      // `id` is not unique, so that a repeated write shows as a second row.
      await this.#cluster.query(`create table ${this.table(name)} (row_id serial primary key, id integer not null)`);
      if (this.route.driver === "mysql2") continue;
      await this.#cluster.query(`alter table ${this.table(name)} owner to app`);
    }
    await Promise.all([this.#startRelay(), this.#startRelay()].map((relay) => relay.line(RELAY_READY)));
    this.#web = this.#watched("the web process", this.#run(WEB));
    await whenReady(this.#web);
    await this.progress();
  }

  table(name: string): string {
    return this.#cluster.table(this.route, name);
  }

  /** Starts the only relay of the lane "late", and does not wait for it. */
  startLateRelay(): void {
    this.#startRelay("--lane", "late", "--wait-for-database");
    this.#hasLateRelay = true;
  }

  /** Waits until an order and a payment that begin after this call have had all their effects. */
  async progress(): Promise<void> {
    const { length } = this.journal;
    const effects: Effect[] = ["mail", "shipping", "receipt", ...this.#hasLateRelay ? ["audit" as const] : []];
    for (const kind of ["confirmed", ...effects] as const) {
      await this.waitFor(`"${kind}" for a new order`, () => {
        const since = this.journal.slice(length);
        return idsOf(since, kind).some((id) => idsOf(since, "begun").includes(id));
      });
    }
    await this.waitFor("the write of a new payment", async () => {
      const [first] = idsOf(this.journal.slice(length), "sent");
      return first !== undefined && await this.#has(`${this.table("payments")} where id >= ${first}`);
    });
  }

  /** Waits until a receiver has written in its transaction, and keeps it from committing until disposal. */
  async holdTransaction(): Promise<Disposable> {
    const { length } = this.journal;
    writeFileSync(this.#settings.holdPath, "");
    await this.waitFor("an open transaction", () => idsOf(this.journal.slice(length), "held").length > 0);
    this.#heldAt = new Date().toISOString();
    return { [Symbol.dispose]: () => rmSync(this.#settings.holdPath) };
  }

  /** Waits until a relay has logged a matching line since the last fault began. */
  async logged(pattern: RegExp): Promise<void> {
    // The command logs JSON, and quotes the values in its messages.
    const messages = (): string[] =>
      this.#relays.flatMap(({ stdout, stderr }) => [...stdout, ...stderr])
        .filter((line) => line.startsWith("{")).map((line) => JSON.parse(line))
        .filter((record) => record["@timestamp"] >= this.#heldAt).map(({ message }) => message.replaceAll('"', ""));
    await this.waitFor(`a relay to log ${pattern}`, () => messages().some((message) => pattern.test(message)));
  }

  /** Runs `owed check`, and asserts that it fails with this finding. */
  async assertFinding(id: string): Promise<void> {
    await using command = this.#run(COMMAND, "check", APP);
    const { code } = await command.exited;
    const output = [...command.stdout, ...command.stderr].join("\n");
    assert.notEqual(code, 0, output);
    assert.match(output, new RegExp(id));
  }

  /** Asserts that no order was confirmed that began after the journal had this length. */
  assertNothingConfirmedSince(length: number): void {
    const since = this.journal.slice(length);
    assert.deepEqual(idsOf(since, "confirmed").filter((id) => idsOf(since, "begun").includes(id)), []);
  }

  /** Stops new orders and payments, and waits until nothing is owed. The cluster has discarded `lostPayments`. */
  async drain(lostPayments: readonly number[] = []): Promise<void> {
    await this.#tellWeb("pause");
    await this.waitFor(
      "every delivery to end",
      async () => !await this.#has(`${this.table("deliveries")} where completed_at is null`),
    );
    const expected = idsOf(this.journal, "sent").filter((id) => !lostPayments.includes(id));
    await this.waitFor("every payment to reach the inbox", async () => {
      const rows = await this.#cluster.query(`select message_id from ${this.table("inbox")}`);
      return expected.every((id) => rows.some(({ message_id }) => message_id === `payment-${id}`));
    });
  }

  resume(): Promise<void> {
    return this.#tellWeb("resume");
  }

  /** Like `waitFor`, but fails at once if one of the processes ends. */
  async waitFor(what: string, predicate: () => boolean | Promise<boolean>): Promise<void> {
    await waitFor(() => {
      assert.deepEqual(this.#ended, []);
      return predicate();
    }, { what: `${what} on ${this.route.name}`, everyMs: 200 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#web, ...this.#relays].map((child) => child?.[Symbol.asyncDispose]()));
    rmSync(this.#folder, { recursive: true });
  }

  async #has(rows: string): Promise<boolean> {
    return (await this.#cluster.query(`select 1 from ${rows} limit 1`)).length > 0;
  }

  async #tellWeb(word: "pause" | "resume"): Promise<void> {
    const request = `${word} ${++this.#requestCount}`;
    await this.#web!.write(`${request}\n`);
    await this.#web!.line(`done: ${request}`);
  }

  #startRelay(...flags: string[]): StartedProcess {
    const relay = this.#watched("a relay", this.#run(COMMAND, "run", APP, "--no-http", ...flags));
    this.#relays.push(relay);
    return relay;
  }

  #watched(name: string, child: StartedProcess): StartedProcess {
    void child.exited.then(({ code }) => this.#ended.push(`${name} on ${this.route.name} ended with ${code}`));
    return child;
  }

  #run(script: URL, ...args: string[]): StartedProcess {
    return startProcess(script, { args, env: { OWED_LOG: "info", SHOP_SETTINGS: JSON.stringify(this.#settings) } });
  }
}
