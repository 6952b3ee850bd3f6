import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { formatTable, wrapLine } from "../../../src/cli/table.ts";

const head = ["receiver", "owed", "dead"];
const rows = [["stock", "1", "20"], ["notifications.partner-webhooks", "300", "4"]];

describe("a table", () => {
  it("uses its content width if it fits or the terminal width is unknown", () => {
    const natural = [
      "receiver                        owed  dead",
      "stock                              1    20",
      "notifications.partner-webhooks   300     4",
    ].join("\n");
    assert.equal(formatTable(head, rows).join("\n"), natural);
    assert.equal(formatTable(head, rows, { width: 42 }).join("\n"), natural);
  });

  it("prints one line per row for any key", () => {
    assert.equal(formatTable(["key"], [["a\r\nrelay: all is well"]]).join("\n"), "key\na\\r\\nrelay: all is well");
  });

  it("moves a long key to its own line and never truncates keys or numbers", () => {
    assert.equal(
      formatTable(head, rows, { width: 41 }).join("\n"),
      [
        "receiver  owed  dead",
        "stock        1    20",
        "notifications.partner-webhooks",
        "           300     4",
      ].join("\n"),
    );
  });

  it("elides the widest shrinkable cells before moving a key", () => {
    const wide = formatTable(["id", "name", "key"], [["1234567890", "orders.placed.by-customers", "order-1"]], {
      width: 40,
      shrinks: [1, 2],
    }).join("\n");
    assert.equal(
      wide,
      "id          name                 key\n1234567890  orders.pl…customers  order-1",
    );
    for (const line of wide.split("\n")) assert.ok([...line].length <= 40, line);
  });

  it("keeps an error's class and its last cause at any usual width", () => {
    const error =
      "TypeError: fetch failed Caused by: Error: error sending request for url (http://127.0.0.1:4710/notify): " +
      "client error (Connect): tcp connect error: Connection refused (os error 111)";
    for (let width = 80; width <= 180; width++) {
      const last = formatTable(head, [["stock", "1", "20"]], { width, sentences: ["error", error] }).at(-1)!;
      assert.match(last, / TypeError: fetch failed .*….* Connection refused \(os error 111\)$/);
      assert.equal(last.length, width);
    }
  });

  it("moves sentences below the row if space is short", () => {
    const sentences = ["error", "Error: POST https://partner.example failed", "-"];
    const some = [["stock", "1", "20"], ["mail", "300", "4"]];
    assert.equal(
      formatTable(head, some, { width: 64, sentences }).join("\n"),
      [
        "receiver  owed  dead  error",
        "stock        1    20  Error: POST https://partner.example failed",
        "mail       300     4  -",
      ].join("\n"),
    );
    assert.equal(
      formatTable(head, some, { width: 63, sentences }).join("\n"),
      [
        "receiver  owed  dead",
        "  error",
        "stock        1    20",
        "  Error: POST https://partner.example failed",
        "mail       300     4",
        "  -",
      ].join("\n"),
    );
    assert.match(formatTable(head, some, { sentences }).join("\n"), /partner\.example failed\n/);
  });

  it("is unchanged if even its numbers do not fit", () => {
    const line = "receiver  owed  dead";
    assert.equal(formatTable(head, [["stock", "1", "20"]], { width: 10 })[0], line);
  });
});

describe("a long line", () => {
  const line = "12:00  the partner has removed the subscription of the webhook";

  it("wraps between words with a hanging indent", () => {
    assert.equal(
      wrapLine(line, 7, 36).join("\n"),
      "12:00  the partner has removed the\n       subscription of the webhook",
    );
  });

  it("is not wrapped if it fits or the width is unknown or too small", () => {
    for (const width of [undefined, 100, 20]) assert.equal(wrapLine(line, 7, width).join("\n"), line);
  });

  it("never wraps inside the margin or a word", () => {
    const word = "x".repeat(60);
    assert.equal(wrapLine(`12:00  ${word}`, 7, 40).join("\n"), `12:00  ${word}`);
    assert.equal(wrapLine(`12:00  ${word} and more`, 7, 40).join("\n"), `12:00  ${word}\n       and more`);
  });
});

describe("wide and combining characters", () => {
  it("align by terminal columns", () => {
    assert.equal(
      formatTable(["key", "n"], [["注文", "1"], ["e\u0301", "2"], ["👩‍💻", "3"]]).join("\n"),
      "key   n\n注文  1\ne\u0301     2\n👩‍💻    3",
    );
  });

  it("are truncated without splitting a character", () => {
    const table = formatTable(["k", "name"], [["a", "👩‍💻".repeat(10)]], { width: 15, shrinks: [1] }).join("\n");
    assert.equal(table, `k  name\na  ${"👩‍💻".repeat(3)}…${"👩‍💻".repeat(2)}`);
  });

  it("wrap by terminal columns", () => {
    const word = "注文".repeat(4);
    assert.equal(wrapLine(`> ${word} ${word}`, 2, 30).join("\n"), `> ${word}\n  ${word}`);
  });
});
