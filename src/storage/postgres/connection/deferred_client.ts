import type { Client } from "../drivers/client.ts";

/**
 * A pool that needs an asynchronous step before its first use, such as importing the driver. Concurrent first uses
 * share one call of `open`. If it fails, the next use calls it again.
 */
export function deferredClient<Tx>(max: number, address: string, open: () => Promise<Client<Tx>>): Client<Tx> {
  let client: Client<Tx> | undefined;
  let opening: Promise<Client<Tx>> | undefined;
  const openOnce = (): Promise<Client<Tx>> =>
    opening ??= open().then((opened) => client = opened).finally(() => opening = undefined);
  const use = <R>(work: (client: Client<Tx>) => Promise<R>): Promise<R> =>
    client === undefined ? openOnce().then(work) : work(client);
  return {
    max,
    address,
    run: (...args) => use((client) => client.run(...args)),
    transaction: (...args) => use((client) => client.transaction(...args)),
    listen: (...args) => use((client) => client.listen(...args)),
    evict: (test) => use((client) => client.evict(test)),
    async end(cutAfterSeconds) {
      open = () => Promise.reject(new TypeError("Cannot use this storage: it was closed"));
      // A failure to open is reported to the request that caused it.
      if (opening !== undefined) await opening.catch(() => {});
      await client?.end(cutAfterSeconds);
    },
  };
}
