/** The faults that every broker's cluster is put through. Each test starts its own cluster. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { type Network, SINGLE_MACHINE } from "../network.ts";
import { Application } from "./application.ts";
import { checkGuarantees } from "./checker.ts";
import type { Cluster, ClusterKind, Host } from "./cluster.ts";

/** A cluster with two applications. */
export interface Scene {
  readonly kind: ClusterKind;
  readonly cluster: Cluster;
  /** Is at work when the fault begins. */
  readonly running: Application;
  /** Has run before, and is started again during the fault. */
  readonly late: Application;
  /** The host that takes the running application's writes when the fault begins. */
  readonly leader: Host;
  /** The hosts in the order in which clients list them. */
  readonly listed: readonly Host[];
  /** Kills or freezes all servers of these hosts at once. */
  crash(how: "kill" | "freeze", ...hosts: Host[]): Promise<void>;
}

export interface Scenario {
  readonly title: string;
  /** Clients list the leader first, unless this is set. */
  readonly listsFollowerFirst?: boolean;
  /** Begins the fault, asserts what happens while it lasts, and repairs it. */
  play(scene: Scene): Promise<void>;
}

/** Replaces Bun's limit for a test. A scenario has many waits, and each has a limit of its own. */
export const SCENARIO_LIMIT = { timeout: 15 * 60_000 };
/** The causes that are true of a cluster without a majority. Which one a client meets depends on its node. */
export const NO_MAJORITY = "(no connection|no reply|connection lost|read-only or offline)";
/**
 * A Kafka node that outlives the others still answers, and refuses its own partitions' writes. `check` reports that
 * only after a minute (W015), which the scenarios do not wait for.
 */
export const REFUSED_TOPIC = /topic .* is unavailable .*(too few replicas are in sync|a partition is offline)/;

const killLeader: Scenario = {
  title: "works on while the leader is dead",
  async play(scene) {
    await scene.crash("kill", scene.leader);
    await untilBothProgress(scene);
    restart(scene.leader);
  },
};

export const freezeLeader: Scenario = {
  title: "works on while the leader is frozen",
  play: (scene) => freezeAndThaw(scene, scene.leader),
};

const freezeFirstListed: Scenario = {
  title: "works on while the first host in the clients' list is frozen",
  listsFollowerFirst: true,
  play: (scene) => freezeAndThaw(scene, scene.listed[0]!),
};

const loseMajorityWithLeader: Scenario = {
  title: "reports the outage while the leader and a follower are dead",
  async play(scene) {
    const lost = [scene.leader, (await followersOf(scene))[0]!];
    await scene.crash("kill", ...lost);
    const logged = scene.kind.clientOutageLog ?? new RegExp(`could not consume from .*: ${NO_MAJORITY}`);
    await scene.running.until("the consumer to name the cause", () => logged.test(scene.running.logOf("consumer")));
    await restartOnceReported(scene, lost);
  },
};

const loseFollowers: Scenario = {
  title: "reports the outage while only the leader is left",
  async play(scene) {
    const lost = await followersOf(scene);
    await scene.crash("kill", ...lost);
    await restartOnceReported(scene, lost);
  },
};

const restartInTurn: Scenario = {
  title: "works on while the hosts restart in turn",
  async play(scene) {
    for (const [turn, host] of scene.listed.entries()) {
      await Promise.all(host.servers.map((server) => server.stop()));
      if (turn === 0) await untilBothProgress(scene);
      else await Promise.all([scene.running.untilProgress(), scene.late.untilProgress()]);
      restart(host);
      for (const { topic } of [scene.running, scene.late]) await scene.cluster.untilHealthy(topic);
    }
  },
};

export const MAJORITY_SCENARIOS: readonly Scenario[] = [loseMajorityWithLeader, loseFollowers];

export const SCENARIOS: readonly Scenario[] = [
  killLeader,
  freezeLeader,
  freezeFirstListed,
  ...MAJORITY_SCENARIOS,
  restartInTurn,
];

/** Declares a test for each scenario. */
export function clusterSuite(kind: ClusterKind, scenarios: readonly Scenario[] = SCENARIOS): void {
  for (const scenario of scenarios) {
    it(`${kind.name}: ${scenario.title}`, SCENARIO_LIMIT, () => runScenario(kind, scenario));
  }
}

/** Starts a cluster and the applications, plays the scenario, and checks the guarantees. */
export async function runScenario(
  kind: ClusterKind,
  { listsFollowerFirst, play }: Omit<Scenario, "title">,
  network: Network = SINGLE_MACHINE,
): Promise<void> {
  await using cluster = await kind.start({ network });
  await using running = await Application.create(kind, cluster);
  await using late = await Application.create(kind, cluster);
  const leader = await cluster.leaderOf(running.topic);
  const listed = cluster.hosts.filter((host) => host !== leader).toSpliced(listsFollowerFirst ? 1 : 0, 0, leader);
  await running.start("consumer", listed).line(/^ready$/);
  running.start("publisher", listed);
  running.startFiring();
  await running.untilProgress();

  let hasLostMajority = false;
  async function crash(how: "kill" | "freeze", ...hosts: Host[]): Promise<void> {
    await cluster.untilHealthy(running.topic);
    await Promise.all(hosts.flatMap(({ servers }) => servers).map((server) => server[how]()));
    hasLostMajority ||= hosts.length > 1;
  }
  await play({ kind, cluster, running, late, leader, listed, crash });

  await cluster.untilHealthy(running.topic);
  await Promise.all([running.untilProgress(), late.untilProgress()]);
  await Promise.all([running.finishPublishing(), late.finishPublishing()]);
  const divergence = hasLostMajority ? await cluster.divergence?.() ?? 0 : 0;
  if (cluster.divergence) assert.match(running.logOf("consumer"), /can skip messages .* upgrade the servers/);
  await checkGuarantees(running, cluster, { divergence });
  await checkGuarantees(late, cluster, { divergence });
}

/** Waits until the running application has got past the fault. Then the late one must start and work too. */
export async function untilBothProgress({ running, late, listed }: Scene): Promise<void> {
  await running.untilProgress();
  late.start("publisher", listed);
  late.startFiring();
  await late.superviseConsumer(listed);
  await late.untilProgress();
}

async function freezeAndThaw(scene: Scene, host: Host): Promise<void> {
  await scene.crash("freeze", host);
  await untilBothProgress(scene);
  for (const server of host.servers) server.thaw();
}

/** Waits until both applications report the lack of a majority, and then brings the lost hosts back. */
async function restartOnceReported({ running, late, listed }: Scene, lost: readonly Host[]): Promise<void> {
  await untilOutageIsReported(running);

  late.start("publisher", listed);
  late.startFiring();
  await Promise.all([late.superviseConsumer(listed), untilOutageIsReported(late).then(() => lost.forEach(restart))]);
}

/** Waits until both the publisher's log and `check` name a cause. */
export async function untilOutageIsReported(application: Application): Promise<void> {
  const logged = new RegExp(`destination of receiver .* is unavailable .*: ${NO_MAJORITY}`);
  const isRefused = () => REFUSED_TOPIC.test(application.logOf("publisher"));
  await application.until(
    "the log to name the cause",
    () => isRefused() || logged.test(application.logOf("publisher")),
  );
  const finding = new RegExp(`W008 .*destination of receiver.*: ${NO_MAJORITY}`);
  await application.until(
    "check to name the cause",
    async () => isRefused() || finding.test(await application.findings()),
  );
}

async function followersOf({ cluster, leader }: Scene): Promise<Host[]> {
  return (await cluster.voters?.() ?? cluster.hosts).filter((host) => host !== leader);
}

function restart({ servers }: Host): void {
  for (const server of servers) server.start();
}
