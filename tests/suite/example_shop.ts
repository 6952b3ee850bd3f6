/** The cases of the rule that the example shop runs only on a database that holds nothing but its own data. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import { tables } from "../../examples/shop/schema.ts";
import { createOutbox, event, fire, receiver, type Storage } from "../../mod.ts";
import { openStorage } from "../../src/cli/open_storage.ts";
import { commandHost } from "../support/cli/command.ts";
import { type Backend, backendOf } from "../../src/storage/contract/backend.ts";
import { checkQueries } from "../../src/operations/checks/queries.ts";

/** An empty database. */
export interface ShopDatabase extends AsyncDisposable {
  readonly url: string;
  execute(statement: string): Promise<unknown>;
}

const SHOP = fileURLToPath(new URL("../../examples/shop/outbox.ts", import.meta.url));
const ID = "01890a5d-ac96-774b-bcce-b302099a8057";

/** Every way to a command that uses the shop's declarations and a database. */
const COMMANDS = [
  ["--once"],
  ["--no-http"],
  ["check"],
  ["quiet"],
  ["catalogue", "--seen"],
  ["replay", ID, "--yes"],
  ["backfill", "--receiver", "audit.trail", "--yes"],
  ["unblock", "stock.reserve", "lamp", "--yes"],
  ["pause", "--lane", "default"],
  ["migrate", SHOP],
  ["prune", SHOP, "--yes"],
  ["erase", SHOP, "--key", "ada", "--yes"],
];

/** Stores an event and its deliveries, without the announcement that a fire makes. */
async function store(storage: Backend, name: string, keys: readonly string[]): Promise<void> {
  storage.announce = () => Promise.resolve([]);
  const Happened = event<null>(name);
  const receivers = keys.map((key) => receiver(Happened, key, () => {}));
  const outbox = createOutbox({ storage, receivers, events: [Happened] });
  await outbox.transaction((tx) => fire(tx, Happened(null)));
}

/** Ways to give a migrated database one foreign thing, by how the refusal names it. */
const FOREIGN: Record<string, (database: ShopDatabase, storage: Storage) => Promise<unknown>> = {
  'table "customers"': (database) => database.execute("create table customers (id integer primary key)"),
  'table "orders"': (database) => database.execute("create table orders (id integer primary key)"),
  'event "user.signed_up"': (_, storage) => store(backendOf(storage), "user.signed_up", []),
  'receiver "email.receipt"': (_, storage) => store(backendOf(storage), "orders.placed", ["email.receipt"]),
  'application "billing"': (_, storage) =>
    backendOf(storage).announce({ app: "billing", release: "", receivers: ["audit.trail"] }),
  'receiver "mail"': (_, storage) => backendOf(storage).announce({ app: "shop", release: "", receivers: ["mail"] }),
  'consumer "search"': (_, storage) =>
    backendOf(storage).inbox.announce("search", [{ topic: "orders.placed", version: 1 }]),
};

export function exampleShopCases(open: () => Promise<ShopDatabase>): void {
  it("runs on a database of its own, again and again", async () => {
    await using database = await open();
    await using host = commandHost({ DATABASE_URL: database.url });
    assert.equal((await host.relay(["migrate"])).code, 0);
    assert.equal((await host.relay(["--once"])).code, 0);
    for (const table of tables) await database.execute(`create table ${table} (id integer primary key)`);
    for (const args of [["--once"], ["pause", "--lane", "default"], ["prune", SHOP, "--yes"]]) {
      const { code, stderr } = await host.relay(args);
      assert.equal(code, 0, stderr);
    }
  });

  const refuses = async (found: string, commands: readonly string[][]): Promise<void> => {
    await using database = await open();
    await using host = commandHost({ DATABASE_URL: database.url });
    const { storage } = await openStorage(database.url);
    await using _closed = { [Symbol.asyncDispose]: () => storage.close() };
    await storage.migrate();
    await FOREIGN[found]!(database, storage);
    const state = async () => [
      await backendOf(storage).findDeliveries({}),
      (await backendOf(storage).queries(checkQueries).inspect()).announced,
    ];
    const before = await state();
    for (const args of commands) {
      const { code, stdout, stderr } = await host.relay(args);
      assert.deepEqual([code, stdout], [2, ""], args.join(" "));
      assert.ok(stderr.includes(`it holds data that is not the shop's (${found}); name the module`), stderr);
    }
    assert.deepEqual(await state(), before);
    // These use only the tables, or no database.
    for (const command of ["migrate", "catalogue"]) assert.equal((await host.relay([command])).code, 0);
  };

  for (const found of Object.keys(FOREIGN)) {
    it(`refuses a database with the ${found}`, () => refuses(found, [["--once"]]));
  }

  it("refuses it for every command", () => refuses('receiver "email.receipt"', COMMANDS));

  it("refuses a database with another outbox's tables", async () => {
    await using database = await open();
    await using other = commandHost({ DATABASE_URL: database.url, OWED_SCHEMA: "billing", OWED_PREFIX: "billing_" });
    await using host = commandHost({ DATABASE_URL: database.url });
    assert.equal((await other.relay(["migrate"])).code, 0);
    assert.equal((await other.relay(["--once"])).code, 0);
    assert.match((await host.relay(["migrate", SHOP])).stderr, /not the shop's \(table "billing[._]/);
  });
}
