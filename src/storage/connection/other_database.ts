/** The error for a joined transaction that is not on the database at `address`. */
export function otherDatabaseError(address: string): TypeError {
  return new TypeError(
    `Cannot use the joined transaction: it is not on the outbox's database, ${address}; join it with the outbox of ` +
      "the database that it was opened on",
  );
}
