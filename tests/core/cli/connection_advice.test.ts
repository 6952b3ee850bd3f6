import assert from "node:assert/strict";
import { env } from "node:process";
import { it } from "node:test";
import { withConnectionAdvice } from "../../../src/cli/connection_advice.ts";

it("a MySQL server that stops during the TLS handshake is not blamed on a setting", () => {
  using restore = new DisposableStack();
  restore.adopt(env.DATABASE_URL, (url) => url === undefined ? delete env.DATABASE_URL : env.DATABASE_URL = url);
  env.DATABASE_URL = "mysql://127.0.0.1/shop";
  const failure = (message: string) => Object.assign(new Error(message), { code: "HANDSHAKE_SSL_ERROR" });
  const cut = failure("Client network socket disconnected before secure TLS connection was established");
  assert.equal(withConnectionAdvice(cut), cut);
  assert.match(String(withConnectionAdvice(failure("certificate has expired"))), /check ssl-mode/);
});
