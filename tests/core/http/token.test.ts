import assert from "node:assert/strict";
import { it } from "node:test";
import { hasBearerToken, requireToken } from "../../../src/http/token.ts";

const token = "correct-horse-battery";

it("accepts only the exact token, with a case-insensitive scheme", () => {
  for (const given of [`Bearer ${token}`, `bearer ${token}`, `BEARER  ${token} `]) {
    assert.equal(hasBearerToken(given, token), true, given);
  }
  for (const given of [undefined, "", "Bearer", "Bearer ", token, `Bearer ${token} ${token}`, `Bearer${token}`]) {
    assert.equal(hasBearerToken(given, token), false, String(given));
  }
});

it("rejects a weak token without revealing it", () => {
  for (const given of ["", "short", "fifteen-letters", "with a space in the midst", 12345678901234567890, null]) {
    assert.throws(() => requireToken(given), (error: Error) => {
      assert.match(error.message, /at least 16 characters/);
      return !error.message.includes("fifteen");
    });
  }
  requireToken(token);
});
