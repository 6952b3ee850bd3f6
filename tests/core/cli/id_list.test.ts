import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseIdList } from "../../../src/cli/id_list.ts";
import { isDeliveryId } from "../../../src/storage/contract/keys.ts";
import { isEventId } from "../../../src/util/uuid.ts";
import { temporaryFile } from "../../support/databases.ts";
import { shop } from "../../support/cli/shop.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const [A, B] = ["01a22e0f-c2bc-70e3-9418-265663f1fc46", "01a22e0f-c2bc-70e3-9418-265663f1fc47"];
const deliveries = (text: string) => parseIdList(text, { expected: "digits", is: isDeliveryId });
const events = (text: string) => parseIdList(text, { expected: "a UUID", is: isEventId });

describe("an id list", () => {
  it("is a column, a line or a JSON array", async () => {
    const columns = ["1\r\n\r\n234\r\n", "1\r234", "  1\u00a0\n\t234", "1\t\n234\t", "1,\n234", "1\n,234", ",1\n,234"];
    const headed = ['"Delivery ID";\n"1";\n"234";', "# 3 left\n1\n234", "\n id\n1\n234"];
    const lists = ["1, 234", "'1'; '234'", '"1" "234"', "[1,234]", '["1","234"]', "[\n\t1,\n\t234\n]\n", "[1,\t234]"];
    for (const text of [...columns, ...headed, ...lists]) assert.deepEqual(await deliveries(text), ["1", "234"], text);
    for (const text of ["1 2 3", "1100 1101", "98 99 100", "101 102 103 104 105", "1, 2,\n3, 4", "[1 2]"]) {
      assert.deepEqual(await deliveries(text), text.match(/\d+/g), text);
    }
    assert.deepEqual(await deliveries("1'234"), ["1234"]);
    for (const text of ["", "id\n", "[]"]) assert.deepEqual(await deliveries(text), []);
    for (const separator of [",", ";", " ", "\n"]) {
      assert.deepEqual(await events(A.toUpperCase() + separator + B), [A, B]);
    }
  });

  it("may be wrapped or joined by shell tools", async () => {
    assert.deepEqual(await events(`${A} ${B}\n${B} ${A}\n`), [A, B, B, A]);
    for (const text of ["7 8 9\n10 11\n", "7\t8\t9\t10\t11\n"]) {
      assert.deepEqual(await deliveries(text), ["7", "8", "9", "10", "11"]);
    }
  });

  it("reads spaced digits as several ids only if the database rules out one", async () => {
    await using given = await shop(temporaryFile());
    await given.fire(551);
    const cancel = (text: string) => given.piped(text, "cancel", "--delivery-id", "-", "--reason", "x", "--yes");
    for (const text of ["1 101", "2 001", "2 234"]) {
      assert.match((await cancel(text)).stderr, /line 1 .* one number or several/);
    }
    await cancel("101 102\n");
    const rows = await backendOf(given.outbox.storage).findDeliveries({});
    assert.deepEqual(rows.filter(({ status }) => status === "cancelled").map(({ id }) => id), ["101", "102"]);
  });

  it("rejects a formatted number and names its line", async () => {
    const spaced = ["1 234", "1\u00a0234", "1\u202f234", "1\u2009234", "12 345 678", "1 234 1 235", "1 234, 7"];
    for (const number of [...spaced, "1,234", "1,23,456", "1234,00", "1.234", "1.2E+3", "1,2E+03", "1e3", "-5"]) {
      await assert.rejects(deliveries(number), /line 1 of/, number);
      await assert.rejects(deliveries(`id\r\n7\r\n\r\n"${number}"\r\n`), /line 4 of/, number);
      await assert.rejects(deliveries(`[\n"${number}"]`), /line 2 of/, number);
    }
  });

  it("rejects a second column and names its line", async () => {
    for (const separator of ["\t", " ", "   ", ",", ", ", ";", "; ", " | "]) {
      await assert.rejects(deliveries(`1100${separator}5\n1101${separator}3`), /line 1 of/, separator);
      await assert.rejects(deliveries(`1100\n1101${separator}3`), /line 2 of/, separator);
      if (separator === " ") continue;
      await assert.rejects(events(`${A}${separator}${B}\n${B}${separator}${A}`), /line 1 of/, separator);
    }
    await assert.rejects(deliveries("1100\t5\n"), /line 1 of .* second column/);
    await assert.rejects(deliveries("1100,\n,5\n"), /line 2 of .* second column/);
    await assert.rejects(deliveries("1100,\n1101, 5\n"), /line 2 of .* second column/);
  });
});
