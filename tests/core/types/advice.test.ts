import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import ts from "@typescript/typescript6";
import { temporaryFile } from "../../support/databases.ts";

const SOURCE = `
import { createOutbox, type CreateOutboxOptions, event, fire, fireAll, type FireInto, receiver, type Storage, withTransactionType } from ${
  JSON.stringify(fileURLToPath(new URL("../../../mod.ts", import.meta.url)))
};
interface Manager { transaction(): void; save(): void }
declare const trx: Manager;
declare const storage: Storage<{ query(): void }>;
const Placed = event<{ id: number }>("orders.placed");
const typed = withTransactionType<Manager>().receiver(Placed, "book", () => {});
export const unchanged = (into: Parameters<typeof fire>[0]): FireInto => into;
type Given = CreateOutboxOptions["storage"];
export interface Extended extends Given { close(): Promise<void> }
fire(trx, Placed({ id: 1 }));
fireAll(trx, []);
createOutbox({ storage, receivers: [typed] });
receiver(Placed, "mail", async (_, ctx) => (await ctx.transaction()).client.query());`;

it("the compiler or the editor names the remedy for the common mistakes with transactions", async () => {
  await using file = temporaryFile("mistakes.ts");
  writeFileSync(file.path, SOURCE);
  const program = ts.createProgram([file.path], {
    strict: true,
    allowImportingTsExtensions: true,
    module: ts.ModuleKind.Preserve,
    lib: ["lib.esnext.d.ts"],
    types: [],
  });
  const source = program.getSourceFile(file.path)!;
  const errors = program.getSemanticDiagnostics(source)
    .map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, "\n"));
  assert.equal(errors.length, 4, errors.join("\n"));
  for (const error of errors.slice(0, 2)) {
    assert.match(error, /^.*pass joinTransaction\(outbox, trx\)/);
    assert.doesNotMatch(error, /missing the following properties from type 'Outbox/);
  }
  assert.match(errors[2]!, /^.*withOrm/);

  // An untyped client must stay `unknown`, so its remedy is in the text that the editor shows for it.
  assert.match(errors[3]!, /is of type 'unknown'/);
  const checker = program.getTypeChecker();
  const hovers: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isPropertyAccessExpression(node) && ["client", "transaction"].includes(node.name.text)) {
      hovers.push(ts.displayPartsToString(checker.getSymbolAtLocation(node.name)!.getDocumentationComment(checker)));
    }
    node.forEachChild(visit);
  };
  visit(source);
  assert.deepEqual(hovers.map((text) => /withTransactionType/.test(text)), [true, true]);
});
