/**
 * Environment variables for test processes, which make glibc keep freed memory mapped.
 *
 * The native `libsql` 0.5.29 can close a connection twice, and the second call reads the freed connection. Usually it
 * finds it marked as closed, and returns. If the first call made glibc shrink its heap, the process ends with SIGSEGV.
 * Remove this file once `@libsql/client` has the fix for https://github.com/tursodatabase/libsql/issues/2251.
 */
export const KEEP_FREED_MEMORY: Readonly<Record<string, string>> = {
  MALLOC_TRIM_THRESHOLD_: String(2 ** 40),
  // `deno test` runs on another thread, whose heaps have 64 MiB each. glibc unmaps an empty one, whatever the threshold
  // above, unless it is needed as padding.
  MALLOC_TOP_PAD_: String(64 * 2 ** 20),
};
