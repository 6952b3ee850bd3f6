import type { Client } from "../drivers/client.ts";

/** A pool that is created on first use, because its driver has to be imported first. */
export function deferredClient<Tx>(max: number, address: string, open: () => Promise<Client<Tx>>): Client<Tx> {
  let client: Client<Tx> | undefined;
  let opening: Promise<Client<Tx>> | undefined;
  const use = <R>(work: (client: Client<Tx>) => Promise<R>): Promise<R> =>
    client === undefined ? (opening ??= open().then((opened) => client = opened)).then(work) : work(client);
  return {
    max,
    address,
    run: (...args) => use((client) => client.run(...args)),
    transaction: (...args) => use((client) => client.transaction(...args)),
    listen: (...args) => use((client) => client.listen(...args)),
    evict: (test) => use((client) => client.evict(test)),
    async end(cutAfterSeconds) {
      if (opening !== undefined) return await use((client) => client.end(cutAfterSeconds));
      open = () => Promise.reject(new TypeError("Cannot use this storage: it was closed"));
    },
  };
}
