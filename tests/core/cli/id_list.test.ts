import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseIdList } from "../../../src/cli/id_list.ts";
import { isDeliveryId } from "../../../src/storage/contract/keys.ts";
import { isEventId } from "../../../src/util/uuid.ts";

const [A, B] = ["01a22e0f-c2bc-70e3-9418-265663f1fc46", "01a22e0f-c2bc-70e3-9418-265663f1fc47"];
const deliveries = (text: string) => parseIdList(text, { expected: "digits", is: isDeliveryId });
const events = (text: string) => parseIdList(text, { expected: "a UUID", is: isEventId });

describe("an id list", () => {
  it("has one id per line, or is a JSON array", () => {
    const columns = ["1\r\n\r\n234\r\n", "1\r234", "  1\u00a0\n\t234", "1\t\n234\t"];
    const arrays = ["[1,234]", '["1","234"]', "\n[\n\t1,\n\t234\n]\n"];
    for (const text of [...columns, ...arrays]) assert.deepEqual(deliveries(text), ["1", "234"], text);
    for (const text of ["", "\n", "[]"]) assert.deepEqual(deliveries(text), []);
    assert.deepEqual(events(`${A.toUpperCase()}\n${B}`), [A, B]);
  });

  it("keeps every digit of a JSON number", () => {
    assert.deepEqual(deliveries("[9007199254740993]"), ["9007199254740993"]);
  });

  it("rejects a formatted number, and names its place", () => {
    for (const number of ["1 234", "1\u00a0234", "1'234", "1,234", "1234,00", "1.234", "1.2E+3", "1e3", "-5"]) {
      assert.throws(() => deliveries(`7\r\n\r\n${number}\r\n`), /line 3 of/, number);
      assert.throws(() => deliveries(`[7, "${number}"]`), /element 2 of/, number);
    }
  });

  it("rejects a header or a second column, and names its line", () => {
    assert.throws(() => deliveries("id\n7"), /line 1 of .* "id" .* without a header/);
    for (const separator of ["\t", " ", ",", ", ", ";", " | "]) {
      assert.throws(() => deliveries(`1100\n1101${separator}3`), /line 2 of .* one id per line/, separator);
      assert.throws(() => events(A + separator + B), /line 1 of/, separator);
    }
  });

  it("rejects JSON that is not an array of ids", () => {
    for (const element of ["1e3", "null", '""', "[7]", '{"id":7}']) {
      assert.throws(() => deliveries(`[${element}]`), /element 1 of/, element);
    }
    for (const text of ["[1 2]", "[1,", "[1]\n[2]"]) assert.throws(() => deliveries(text), /not valid JSON/, text);
  });
});
