/** A server that speaks enough of Kafka's protocol to reject a password. librdkafka's mock has no authentication. */
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";

const [METADATA, SASL_HANDSHAKE, API_VERSIONS, SASL_AUTHENTICATE] = [3, 17, 18, 36];
const [UNSUPPORTED_VERSION, SASL_AUTHENTICATION_FAILED] = [35, 58];
/** Each API with its lowest and highest version. librdkafka logs in only if it sees that groups (11) are supported. */
const APIS = [[METADATA, 0, 1], [11, 0, 0], [SASL_HANDSHAKE, 0, 1], [API_VERSIONS, 0, 0], [SASL_AUTHENTICATE, 0, 0]];

const int16 = (n: number) => Buffer.from([n >> 8, n]);
const int32 = (n: number) => Buffer.concat([int16(n >> 16), int16(n)]);
const text = (value: string) => Buffer.concat([int16(value.length), Buffer.from(value)]);

function replyTo(api: number, version: number): Buffer[] {
  if (api === API_VERSIONS) {
    return [int16(version === 0 ? 0 : UNSUPPORTED_VERSION), int32(APIS.length), ...APIS.flat().map(int16)];
  }
  if (api === SASL_HANDSHAKE) return [int16(0), int32(1), text("PLAIN")];
  return [int16(SASL_AUTHENTICATION_FAILED), text("Authentication failed: Invalid username or password"), int32(0)];
}

/** What the server does with a password: rejects it, or fails as a broker does that stops or freezes meanwhile. */
export type Login = "rejected" | "closed" | "reset" | "unanswered";

export async function startRejectingServer(
  login: Login = "rejected",
): Promise<{ readonly address: string } & Disposable> {
  const server = createServer((socket) => {
    let unread = Buffer.alloc(0);
    socket.on("error", () => {}).on("data", (data: Buffer) => {
      unread = Buffer.concat([unread, data]);
      while (unread.length >= 4 && unread.length >= 4 + unread.readInt32BE()) {
        if (login !== "rejected" && unread.readInt16BE(4) === SASL_AUTHENTICATE) {
          if (login === "closed") socket.end();
          if (login === "reset") socket.resetAndDestroy();
          return;
        }
        const correlationId = unread.subarray(8, 12);
        const reply = Buffer.concat([correlationId, ...replyTo(unread.readInt16BE(4), unread.readInt16BE(6))]);
        socket.write(Buffer.concat([int32(reply.length), reply]));
        unread = unread.subarray(4 + unread.readInt32BE());
      }
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => void server.close(),
  };
}
