import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { after, it } from "node:test";
import { fileURLToPath } from "node:url";
import { hasMicromamba, installCondaPackage } from "./conda.ts";

/** A private emulator of AWS on 127.0.0.1. */
export interface Moto {
  /** Why its tests must be skipped, or false. */
  readonly skip: string | false;
  readonly url: string;
}

/** Starts moto for the tests of this file. The first call installs it from conda-forge. */
export async function startMoto(): Promise<Moto> {
  if (!hasMicromamba()) {
    const skip = "installing moto, the emulator of AWS, needs micromamba";
    // Bun does not report a skipped suite, and a file without tests fails.
    it("SNS and SQS", { skip }, () => {});
    return {
      skip,
      // A client without an endpoint would call AWS.
      get url(): string {
        throw new Error(skip);
      },
    };
  }
  const python = join(installCondaPackage("moto", "5.1"), "bin/python");
  const server = spawn(python, ["-I", fileURLToPath(new URL("moto_server.py", import.meta.url))], {
    env: { AWS_EC2_METADATA_DISABLED: "true", AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test" },
    stdio: ["pipe", "pipe", "inherit"],
  });
  const exited = once(server, "exit");
  const [port] = await Promise.race([once(server.stdout, "data"), exited]);
  if (!/^\d{4,5}\n?$/.test(String(port))) throw new Error(`Cannot start moto with ${python}; the reason is above`);
  after(async () => {
    server.stdin.end();
    await exited;
  });
  return { skip: false, url: `http://127.0.0.1:${Number(String(port))}` };
}
