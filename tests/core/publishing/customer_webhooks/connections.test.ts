// Every address here belongs to a server of the test, and every name goes to a fake resolver.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import {
  customerWebhookBroker,
  type CustomerWebhookBrokerOptions,
  webhookBroker,
} from "../../../../src/brokers/webhook/mod.ts";
import { hookServer } from "../../../support/hook_server.ts";
import { startProcess, thisRuntime } from "../../../support/processes.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { secret, send } from "./send.ts";

const REFUSED = /BrokerUnavailable: .* no public address/;
const allowAddress = () => true;

/** A broker whose targets are URLs. */
function brokerWith(options: CustomerWebhookBrokerOptions = {}) {
  return customerWebhookBroker((url) => ({ url, secret }), { resolve: () => ["127.0.0.1"], ...options });
}

/** A TCP server that calls `answer` at the end of each request. */
async function rawServer(answer: (socket: Socket) => unknown) {
  const open = new Set<Socket>();
  const server = createServer((socket) => {
    open.add(socket);
    socket.on("error", () => {}).on("close", () => open.delete(socket));
    socket.on("data", (data) => String(data).endsWith("}") && answer(socket));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    disconnected: () => waitFor(() => open.size === 0, { what: "the client to disconnect" }),
    async [Symbol.asyncDispose]() {
      for (const socket of open) socket.destroy();
      await once(server.close(), "close");
    },
  };
}

/** A name server for which every name except `unknown.test` has the single address 127.0.0.1. */
async function nameServer() {
  const socket = createSocket("udp4", (query, { port, address }) => {
    const question = query.subarray(12, query.indexOf(0, 12) + 5);
    const hasAnswer = question.at(-3) === 1 && !question.includes("unknown");
    const header = [query[0]!, query[1]!, 0x81, 0x80, 0, 1, 0, Number(hasAnswer), 0, 0, 0, 0];
    const record = hasAnswer ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1] : [];
    socket.send(Buffer.from([...header, ...question, ...record]), port, address);
  });
  await new Promise<void>((resolve) => socket.bind(0, "127.0.0.1", resolve));
  return { address: `127.0.0.1:${socket.address().port}`, [Symbol.dispose]: () => void socket.close() };
}

function certificateAuthority() {
  const folder = mkdtempSync(join(tmpdir(), "owed-webhook-"));
  const create = (name: string, more = "") => {
    const args = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -out ${name}.crt`;
    execFileSync("openssl", `${args} -subj /CN=${name}${more}`.split(" "), { cwd: folder, stdio: "pipe" });
    const read = (extension: string) => readFileSync(join(folder, `${name}.${extension}`), "utf8");
    return { key: read("key"), cert: read("crt") };
  };
  create("ca");
  return {
    file: join(folder, "ca.crt"),
    issue: (name: string) =>
      create("server", ` -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=${name}`),
    [Symbol.dispose]: () => rmSync(folder, { recursive: true }),
  };
}

describe("the address guard", () => {
  it("refuses a loopback address in any spelling, without connecting", async () => {
    await using server = await hookServer();
    await using ipv6 = await hookServer(undefined, { host: "::1" });
    for (const host of ["127.0.0.1", "127.1", "2130706433", "0x7f.0.0.1", "[::ffff:127.0.0.1]", "a.test"]) {
      await assert.rejects(send(brokerWith(), `http://${host}:${server.port}`), REFUSED);
    }
    await assert.rejects(send(brokerWith(), ipv6.url), REFUSED);
    for (const [address, { port }] of [["::1", ipv6], ["::ffff:7f00:1", server]] as const) {
      await assert.rejects(send(brokerWith({ resolve: () => [address] }), `http://a.test:${port}`), REFUSED);
    }
    assert.deepEqual([server.connections, ipv6.connections], [0, 0]);
  });

  it("refuses if allowAddress is async, or the resolver returns a name", async () => {
    await using server = await hookServer();
    await assert.rejects(
      send(brokerWith({ allowAddress: () => Promise.resolve(false) as never }), server.url),
      REFUSED,
    );
    const broker = brokerWith({ allowAddress, resolve: () => ["localhost"] });
    await assert.rejects(send(broker, `http://a.test:${server.port}`), REFUSED);
    assert.equal(server.connections, 0);
  });

  it("gives the same error for a private name and an unknown one, but reports a DNS failure", async () => {
    await using server = await hookServer();
    const url = `http://a.test:${server.port}`;
    const failWith = (code: string) => send(brokerWith({ resolve: () => Promise.reject({ code }) }), url).catch(String);
    const unknown = await failWith("ENOTFOUND");
    assert.match((await failWith("ETIMEOUT"))!, /the DNS lookup failed with ETIMEOUT/);
    assert.match(unknown!, REFUSED);
    assert.equal(await send(brokerWith(), url).catch(String), unknown);
  });

  it("checks each attempt, and reuses a connection only for the same address", async () => {
    await using first = await hookServer(() => ({ status: 200, body: "ok" }));
    await using second = await hookServer(undefined, { host: "::1", port: first.port });
    const host = `a.test:${first.port}`;
    const answers = [["::1", "127.0.0.1"], ["127.0.0.1"], ["::1"], ["127.0.0.1"], ["::1"]];
    let allowed = "127.0.0.1";
    const broker = brokerWith({ resolve: () => answers.shift()!, allowAddress: ({ address }) => address === allowed });
    await send(broker, `http://${host}`);
    await send(broker, `http://${host}`);
    await assert.rejects(send(broker, `http://${host}`), REFUSED);
    assert.deepEqual([first.connections, second.connections], [1, 0]);
    allowed = "::1";
    await assert.rejects(send(broker, `http://${host}`), REFUSED);
    await send(broker, `http://${host}`);
    const hosts = [first, second].map(({ hooked }) => hooked.map(({ headers }) => headers.host));
    assert.deepEqual(hosts, [[host, host], [host]]);
  });

  it("lets neither a redirect nor a path choose another server", async () => {
    await using other = await hookServer();
    await using server = await hookServer(() => ({ status: 307, headers: { location: other.url } }));
    const path = `//127.0.0.1:${other.port}/`;
    await assert.rejects(send(brokerWith({ allowAddress }), server.url + path), /redirects are not followed/);
    assert.deepEqual([server.hooked[0]!.path, other.connections], [path, 0]);
  });

  it("verifies the certificate for the URL's host and ignores proxy variables, with a relay's permissions", async () => {
    using ca = certificateAuthority();
    using dns = await nameServer();
    await using named = await hookServer(undefined, { tls: ca.issue("DNS:a.test") });
    await using numbered = await hookServer(undefined, { tls: ca.issue("IP:127.0.0.1") });
    await using plain = await hookServer();
    await using proxy = await hookServer();
    const wrongName = /ERR_TLS_CERT_ALTNAME_INVALID/;
    const cases: [string, RegExp][] = [
      [`http://a.test:${plain.port}`, /^sent$/],
      [`https://a.test:${named.port}`, /^sent$/],
      [`https://A.test.:${named.port}`, /^sent$/],
      // Twice, because a resumed TLS session could skip the check.
      [`https://b.test:${named.port}`, wrongName],
      [`https://b.test:${named.port}`, wrongName],
      [`http://unknown.test:${plain.port}`, REFUSED],
      [named.url, wrongName],
      [numbered.url, /^sent$/],
      [`https://a.test:${numbered.port}`, wrongName],
    ];
    const proxies = { http_proxy: proxy.url, https_proxy: proxy.url, all_proxy: proxy.url, no_proxy: "" };
    await using sender = startProcess(new URL("sender.ts", import.meta.url), {
      args: [dns.address, ...cases.map(([url]) => url)],
      permissions: ["-P=relay"],
      env: {
        ...proxies,
        ...Object.fromEntries(Object.entries(proxies).map(([name, value]) => [name.toUpperCase(), value])),
        NODE_USE_ENV_PROXY: "1",
        // Deno requires unrestricted system access to use this variable.
        NODE_EXTRA_CA_CERTS: thisRuntime === "deno" ? "" : ca.file,
        DENO_CERT: ca.file,
      },
    });
    assert.equal((await sender.exited).code, 0, sender.stderr.join("\n"));
    cases.forEach(([url, expected], i) => assert.match(sender.stdout[i]!, expected, `${url}: ${sender.stdout[i]}`));
    // This process does not trust the authority.
    await assert.rejects(send(brokerWith({ allowAddress }), numbered.url), /unreachable \(UNABLE_TO_/);
    assert.deepEqual([plain, named, numbered].map(({ hooked }) => hooked.length), [1, 2, 1]);
    assert.equal(proxy.connections, 0);
  });
});

describe("a customer's server", () => {
  it("is reached at its second address if the first is down", async () => {
    await using server = await hookServer();
    await (await hookServer(undefined, { host: "::1", port: server.port }))[Symbol.asyncDispose]();
    await send(brokerWith({ allowAddress, resolve: () => ["::1", "127.0.0.1"] }), `http://a.test:${server.port}`);
    assert.equal(server.hooked.length, 1);
  });

  it("gets the request again if it closes a reused connection, but not a new one", async () => {
    let requests = 0;
    await using server = await rawServer((socket) =>
      [1, 3].includes(++requests) ? socket.write("HTTP/1.1 204 No Content\r\n\r\n") : socket.destroy()
    );
    const broker = brokerWith({ allowAddress, resolve: () => ["127.0.0.1", "127.0.0.1"] });
    const url = server.url.replace("127.0.0.1", "a.test");
    await send(broker, url);
    await send(broker, url);
    await assert.rejects(send(broker, url), /unreachable \(ECONNRESET\)/);
    assert.equal(requests, 5);
  });

  it("cannot hold a connection with an endless body", async () => {
    await using server = await rawServer((socket) => {
      const flood = (error?: Error | null): unknown => error || socket.write("x".repeat(65_536), flood);
      socket.write("HTTP/1.1 200 OK\r\n\r\n", flood);
    });
    await send(brokerWith({ allowAddress }), server.url);
    await server.disconnected();
  });

  const malformed: Record<string, [text: string, result: RegExp]> = {
    "oversized headers": [`HTTP/1.1 200 OK\r\nx-long: ${"x".repeat(20_000)}\r\n\r\n`, /^sent$|^Error: .*invalid HTTP/],
    "a 200 with an invalid header": ["HTTP/1.1 200 OK\r\nx-a : b\r\n\r\n", /^sent$/],
    "a 500 with an invalid header": ["HTTP/1.1 500 No\r\nx-a: \x01\r\n\r\n", /^Error: .*answered 500/],
    "a protocol upgrade": [
      "HTTP/1.1 101 Switching\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n",
      /unreachable \((?!no answer)|answered 101/,
    ],
    "another protocol": ["220 mail ready\r\n", /^Error: .*invalid HTTP/],
  };
  for (const [what, [text, result]] of Object.entries(malformed)) {
    it(`is disconnected after ${what}`, async () => {
      await using server = await rawServer((socket) => socket.write(text));
      assert.match(await send(brokerWith({ allowAddress }), server.url).then(() => "sent", String), result);
      await server.disconnected();
    });
  }

  it("fails the attempt of webhookBroker, whose fetch hides the status, with an invalid header", async () => {
    await using server = await rawServer((socket) => socket.write("HTTP/1.1 200 OK\r\nx-a : b\r\n\r\n"));
    await assert.rejects(send(webhookBroker(server.url, { secret }), "a"), /^Error: .*answered with invalid HTTP/);
  });

  it("gets no second copy of a request that is aborted on a reused connection", async () => {
    const stop = new AbortController();
    let requests = 0;
    await using server = await rawServer((socket) =>
      ++requests === 2 ? stop.abort(new Error("stopping")) : socket.write("HTTP/1.1 204 No Content\r\n\r\n")
    );
    const broker = brokerWith({ allowAddress });
    await send(broker, server.url);
    await assert.rejects(send(broker, server.url, stop.signal), /stopping/);
    await server.disconnected();
    await send(broker, server.url);
    assert.equal(requests, 3);
  });

  it("times out, as does its name server", async () => {
    await using server = await rawServer(() => {});
    const broker = brokerWith({ allowAddress, resolve: () => new Promise(() => {}), timeout: { milliseconds: 20 } });
    for (const url of [server.url, server.url.replace("127.0.0.1", "a.test")]) {
      await assert.rejects(send(broker, url), /BrokerUnavailable: .*no answer within 0.02 seconds/);
    }
    await server.disconnected();
  });

  it("is disconnected when the attempt is aborted", async () => {
    const stop = new AbortController();
    await using server = await rawServer(() => stop.abort(new Error("stopping")));
    await assert.rejects(send(brokerWith({ allowAddress }), server.url, stop.signal), /^Error: stopping$/);
    await server.disconnected();
  });
});
