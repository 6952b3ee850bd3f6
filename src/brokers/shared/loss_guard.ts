import { TopicUnavailable } from "../../errors.ts";
import { logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import { requireFlag } from "../../util/validation.ts";
import { needsRepair } from "./errors.ts";

const log = logger(["publishing"]);

/** The option of every message broker. */
export interface LossOptions {
  /**
   * Publishes even if the server or client is set up so that it can lose confirmed messages. Meant for development,
   * and for a service that is durable in its own way, such as Amazon MemoryDB. Default false: such a setup is refused,
   * and its deliveries wait without using attempts. No effect on RabbitMQ, SNS and SQS, where nothing is refused.
   */
  readonly acceptLoss?: boolean;
}

/**
 * Validates and returns `acceptLoss`.
 *
 * @param action what fails if the option is invalid, such as `publish to Redis`
 */
export function resolveAcceptLoss({ acceptLoss = false }: LossOptions, action: string): boolean {
  requireFlag(acceptLoss, action, "acceptLoss");
  return acceptLoss;
}

/** A setting that can lose confirmed messages. Its texts are logged, so they must contain no secret. */
export interface LossRisk {
  /** Follows the word "because". */
  readonly reason: string;
  /** An instruction, starting in lower case. */
  readonly remedy: string;
  /** Where the setting loses nothing, if owed cannot tell that. Follows the word "or". */
  readonly harmless?: string;
}

/** Refuses the setups of one broker that can lose confirmed messages, unless the application accepts that. */
export class LossGuard {
  /** If true, nothing is refused, so the adapter need not read any setting. */
  readonly acceptsLoss: boolean;
  readonly #broker: string;

  constructor(broker: string, options: LossOptions, action: string) {
    this.acceptsLoss = resolveAcceptLoss(options, action);
    this.#broker = broker;
  }

  /**
   * Refuses a risk that a send has found. The outage's own log lines omit the error's text, so this logs the remedy.
   *
   * @throws {BrokerUnavailable} if there is a risk, unless loss is accepted
   */
  refuse(risk: LossRisk | undefined): void {
    if (risk === undefined || this.acceptsLoss) return;
    const refusal = describeRisk(risk);
    log.error("not publishing to {broker}: {refusal}", { broker: this.#broker, refusal });
    throw needsRepair(this.#broker, "lossySetup", refusal);
  }

  /**
   * Refuses a risk of one topic, which leaves the others working. The publisher logs the error's text.
   *
   * @throws {TopicUnavailable} if there is a risk, unless loss is accepted
   */
  refuseTopic(topic: string, risk: LossRisk | undefined): void {
    if (risk === undefined || this.acceptsLoss) return;
    throw new TopicUnavailable(this.#broker, topic, describeRisk(risk));
  }

  /**
   * Refuses a risk that shows when the broker is created.
   *
   * @throws {TypeError} if there is a risk, unless loss is accepted
   */
  refuseAtStartup(risk: LossRisk | undefined): void {
    if (risk === undefined || this.acceptsLoss) return;
    throw new TypeError(`Cannot publish to ${this.#broker}: ${describeRisk(risk)}`);
  }

  /**
   * Logs once that the server does not allow a check, without which publishing goes on.
   *
   * @param check follows the word "cannot", such as `read INFO`
   */
  skip(check: string, reason: string): void {
    warnOnce(this, "skipped", check, () => {
      log.warn("cannot {check} on {broker} ({reason}), so publishing goes on although it may lose messages", {
        check,
        broker: this.#broker,
        reason,
      });
    });
  }
}

/** `check` finds the remedy in a stored error by the first words. */
function describeRisk({ reason, remedy, harmless }: LossRisk): string {
  const where = harmless === undefined ? "in development" : `in development or ${harmless}`;
  return `confirmed messages can be lost, because ${reason}; ${remedy}, or pass acceptLoss: true ${where}`;
}
