import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { connect as connectTls, type ConnectionOptions } from "node:tls";

/** The Postgres protocol's SSLRequest message. The server answers "S" to start TLS, or "N" to go on without it. */
const SSL_REQUEST = Uint8Array.of(0, 0, 0, 8, 4, 210, 22, 47);

/** The `socket` option of postgres.js, which calls it with its parsed options. */
export type OpenSocket = (options: { host: string[]; port: number[]; connect_timeout?: number }) => Promise<Duplex>;

/** Connects to one host, with TLS if it offers that. The driver's own `prefer` cannot present a certificate. */
export function optionalTls(tls: ConnectionOptions): OpenSocket {
  return async ({ host, port, connect_timeout: seconds }) => {
    let socket: Socket = connect(Number(port[0]), host[0]!);
    const fail = (code: string) => socket.destroy(Object.assign(new Error(`connect ${code}`), { code }));
    const onEnd = () => fail("ECONNRESET");
    const timer = seconds ? setTimeout(() => fail("ETIMEDOUT"), seconds * 1000) : undefined;
    try {
      await once(socket, "connect");
      socket.setNoDelay(true).once("end", onEnd).write(SSL_REQUEST);
      const [reply] = await once(socket, "data");
      socket.off("end", onEnd);
      if (String(reply) !== "N") await once(socket = connectTls({ ...tls, socket }), "secureConnect");
      return socket;
    } catch (error) {
      socket.destroy();
      // postgres.js 3 loses a slot of its pool if this function throws, so the first write fails instead.
      return new Duplex({ read() {}, write: (_chunk, _encoding, done) => done(error as Error) });
    } finally {
      clearTimeout(timer);
    }
  };
}
