import type { Run } from "../drivers/client.ts";
import { query } from "../statements/statement.ts";
import type { Statements } from "../statements/statements.ts";

/**
 * Reduces error texts to ASCII unless the database uses UTF-8. An unsupported character would fail the write of the
 * outcome and abort its transaction.
 */
export async function storable<Outcome extends object>(
  run: Run,
  { encoding }: Statements,
  outcomes: readonly Outcome[],
): Promise<readonly Outcome[]> {
  const plain = outcomes.map(inAscii);
  if (plain.every((outcome, index) => outcome === outcomes[index])) return outcomes;
  const [row] = await query(run, encoding, {});
  return row!.encoding === "UTF8" ? outcomes : plain;
}

function inAscii<Outcome extends object>(outcome: Outcome): Outcome {
  if (!("error" in outcome) || typeof outcome.error !== "string") return outcome;
  const texts = JSON.stringify({ error: outcome.error, failure: "failure" in outcome ? outcome.failure : undefined });
  const plain = texts.replaceAll(/[^\x20-\x7e]/gu, "?");
  return plain === texts ? outcome : { ...outcome, ...JSON.parse(plain) };
}
