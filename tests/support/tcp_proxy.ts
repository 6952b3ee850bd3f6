import type { Buffer } from "node:buffer";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** A TCP proxy that injects network faults. */
export interface TcpProxy extends AsyncDisposable {
  readonly url: string;
  /** Drops all traffic on current connections but keeps them open. New connections work. */
  silence(): void;
  /** Like `silence`, and ends the sessions on the server, as when another server takes over its address. */
  failOver(): void;
  /** Forwards requests on current connections but drops responses. */
  mute(): void;
  /** Drops all traffic on current and new connections, until `heal`. */
  stall(): void;
  /** Closes current connections with FIN or RST. */
  cut(how: "end" | "reset"): void;
  /**
   * Forwards the next matching request but drops its response. The connection then stays silent, or is cut once the
   * server has responded.
   */
  loseAnswerTo(said: RegExp, how: "silence" | "cut"): void;
  /** Refuses connections beyond the given number, until `heal`. */
  refuse(beyond?: number): void;
  /** Stops listening, so that new connections get ECONNREFUSED, until `heal`. */
  unplug(): void;
  /** Closes each new connection when its client begins a TLS handshake, until `heal`. */
  cutHandshakes(): void;
  /** Lets new connections work again. Silenced connections stay silent. */
  heal(): void;
  /** Sends new connections to another server, as a DNS change does. Current connections stay. */
  moveTo(url: string): void;
  /** Ends the server sessions of silenced connections whose clients have disconnected. */
  closeAbandoned(): void;
  /** Closes the silenced connections, as both ends do once their heartbeats time out. */
  closeSilenced(): void;
  /** Reports another process id at each login to Postgres, as a pooler does. */
  inventProcessIds(): void;
  /** How many connections are open. */
  readonly open: number;
  /** Everything that clients have sent, as searchable text. */
  readonly sent: string;
}

interface Connection {
  readonly ends: readonly [Socket, Socket];
  isSilent: boolean;
  isMute: boolean;
  loses: "silence" | "cut" | null;
}

/** Changes the process id in the server's BackendKeyData, before later listeners forward it. */
function inventProcessId(upstream: Socket): void {
  const header = "K\0\0\0\x0c";
  upstream.on("data", function change(data: Buffer): void {
    const start = data.indexOf(header);
    if (start < 0) return;
    // No real id is this large.
    data[start + header.length] = 0x7f;
    upstream.off("data", change);
  });
}

/** Starts a proxy to the host and port of a URL. By default the system chooses the port that it listens on. */
export async function tcpProxy(url: string, port = 0): Promise<TcpProxy> {
  let target = new URL(url);
  const open = new Set<Connection>();
  /** The server session of a silenced connection outlives its client and keeps its locks. */
  const sessions = new Set<Socket>();
  let mode: "pass" | "stall" | "cutHandshakes" = "pass";
  let room = Infinity;
  let sent = "";
  let inventsProcessIds = false;
  let lost: { readonly said: RegExp; readonly how: "silence" | "cut" } | null = null;
  const server = createServer((client) => {
    client.on("error", () => {});
    if (open.size >= room) return void client.destroy();
    const upstream = connect(Number(target.port), target.hostname);
    sessions.add(upstream.on("close", () => sessions.delete(upstream)));
    const connection: Connection = { ends: [client, upstream], isSilent: mode === "stall", isMute: false, loses: null };
    open.add(connection);
    client.on("data", (data) => {
      const said = data.toString("latin1");
      sent += said;
      // The start of a TLS handshake record.
      if (mode === "cutHandshakes" && said.includes("\x16\x03")) client.destroy();
      if (lost === null || !lost.said.test(said)) return;
      connection.loses = lost.how;
      lost = null;
    });
    if (inventsProcessIds) inventProcessId(upstream);
    for (const [from, to] of [[client, upstream], [upstream, client]] as const) {
      const isHeld = () => connection.isSilent || from === upstream && (connection.isMute || connection.loses !== null);
      from.on("data", (data) => {
        if (from === upstream && connection.loses === "cut") client.destroy();
        else if (!isHeld()) to.write(data);
      });
      from.on("error", () => {});
      from.on("close", () => {
        // The client of a silenced connection does not learn that the server has closed it.
        if (from === client || !connection.isSilent) open.delete(connection);
        if (!connection.isSilent) to.destroy();
      });
    }
  });
  server.listen(port, "127.0.0.1");
  await once(server, "listening");
  const through = new URL(url);
  through.hostname = "127.0.0.1";
  through.port = `${(server.address() as AddressInfo).port}`;
  const silence = () => open.forEach((connection) => connection.isSilent = true);
  return {
    url: through.href,
    silence,
    failOver: () => {
      silence();
      for (const session of sessions) session.destroy();
    },
    mute: () => open.forEach((connection) => connection.isMute = true),
    stall: () => {
      mode = "stall";
      silence();
    },
    cut: (how) => {
      for (const { ends: [client, upstream] } of open) {
        if (how === "reset" && typeof client.resetAndDestroy === "function") client.resetAndDestroy();
        else client.destroy();
        upstream.destroy();
      }
    },
    loseAnswerTo: (said, how) => void (lost = { said, how }),
    refuse: (beyond = 0) => void (room = beyond),
    unplug: () => void server.close(),
    cutHandshakes: () => void (mode = "cutHandshakes"),
    heal: () => {
      if (!server.listening) server.listen(Number(through.port), "127.0.0.1");
      mode = "pass";
      room = Infinity;
    },
    moveTo: (url) => void (target = new URL(url)),
    closeAbandoned: () => {
      const inUse = new Set([...open].map(({ ends }) => ends[1]));
      for (const session of sessions) if (!inUse.has(session)) session.destroy();
    },
    closeSilenced: () => {
      for (const { ends, isSilent } of open) if (isSilent) ends.forEach((end) => end.destroy());
    },
    inventProcessIds: () => void (inventsProcessIds = true),
    get open() {
      return open.size;
    },
    get sent() {
      return sent;
    },
    [Symbol.asyncDispose]: async () => {
      server.close();
      for (const { ends } of open) ends.forEach((end) => end.destroy());
      for (const session of sessions) session.destroy();
      await Promise.resolve();
    },
  };
}
