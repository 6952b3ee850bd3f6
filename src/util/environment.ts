import process from "node:process";

type Permission = { name: "env"; variable: string } | { name: "read"; path: string };

interface DenoGlobal {
  readonly permissions?: { querySync?(descriptor: Permission): { state: string } };
}

/** Reads an optional environment variable. One that Deno's permissions hide counts as unset, without a prompt. */
export function readVariable(variable: string): string | undefined {
  return isGranted({ name: "env", variable }) ? process.env[variable] : undefined;
}

/** Trims a variable's value. Secret files end in a newline, and `docker --env-file` keeps quotes. */
export function unquoted(value: string): string {
  return value.trim().replace(/^(["'])(.*)\1$/, "$2");
}

/** Whether Deno's permissions allow setting a variable without a prompt. Always true in other runtimes. */
export function maySet(variable: string): boolean {
  return isGranted({ name: "env", variable });
}

/** Whether Deno's permissions allow reading a file without a prompt. Always true in other runtimes. */
export function mayRead(path: string): boolean {
  return isGranted({ name: "read", path });
}

function isGranted(permission: Permission): boolean {
  const status = (globalThis as { Deno?: DenoGlobal }).Deno?.permissions?.querySync?.(permission);
  return status === undefined || status.state === "granted";
}
