import assert from "node:assert/strict";
import { env } from "node:process";
import { it } from "node:test";
import { retryAfterSeconds } from "../../../src/brokers/webhook/mod.ts";

it("reads all three HTTP date forms as GMT in any time zone", () => {
  const forms = (
    time: string,
  ) => [`Sun, 06 Nov 1994 ${time} GMT`, `Sunday, 06-Nov-94 ${time} GMT`, `Sun Nov  6 ${time} 1994`];
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  env.TZ = "Asia/Tokyo";
  try {
    for (const date of forms("08:49:37")) {
      for (const value of [...forms("08:51:37"), "1994-11-06T09:51:37+01:00", "120"]) {
        assert.equal(retryAfterSeconds(new Headers({ date, "retry-after": value })), 120, `${date} to ${value}`);
      }
    }
  } finally {
    env.TZ = timeZone;
  }
});

it("ignores an invalid Retry-After", () => {
  const dates = ["Sun, 06 Foo 1994 08:49:37 GMT", "Sun Nov  6 25:49:37 1994", "Sun, 06 Nov 1994 08:49:37"];
  for (const value of ["", "-5", "soon 1", ...dates]) {
    assert.equal(retryAfterSeconds(new Headers({ "retry-after": value })), undefined, value);
  }
});
