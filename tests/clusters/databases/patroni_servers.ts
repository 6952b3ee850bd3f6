/** The commands that run etcd and Patroni on the machines of a `PartitionableNetwork`, where every port is free. */
import { execFileSync } from "node:child_process";
import { chownSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { installCondaPackage } from "../../support/conda.ts";
import { installPackage } from "../../support/debian.ts";
import { postgresBinaries } from "../../support/postgres_binaries.ts";
import type { Machine } from "../network.ts";
import { ServerProcess } from "../server_process.ts";

export const POSTGRES_PORT = 15432;
export const PATRONI_PORT = 18008;
const ETCD_PORT = 12379;
const ETCD_PEER_PORT = 12380;

const PATRONI = { name: "Patroni", aptPackage: "patroni", program: "/usr/bin/patroni" };
/** The newest version that Debian 12's Patroni supports. */
const POSTGRES_VERSION = 15;

export interface PatroniOptions {
  readonly folder: string;
  /** The machine that runs etcd. */
  readonly store: Machine;
  /** Whether commits keep waiting when no standby is left. */
  readonly isStrict: boolean;
}

/** A store of one node. It is conda-forge's, because Debian's package enables a system service. */
export function etcdServer(machine: Machine, folder: string): ServerProcess {
  const clientUrl = `http://${machine.address}:${ETCD_PORT}`;
  const peerUrl = `http://${machine.address}:${ETCD_PEER_PORT}`;
  return new ServerProcess(machine.place({
    program: join(installCondaPackage("etcd", "3.4"), "bin/etcd"),
    args: [
      "--name=store",
      `--data-dir=${join(folder, "etcd")}`,
      `--listen-client-urls=${clientUrl}`,
      `--advertise-client-urls=${clientUrl}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster=store=${peerUrl}`,
    ],
    env: {},
    logPath: join(folder, "etcd.log"),
  }));
}

/** Patroni and its Postgres. The member is named after the machine's address. */
export function patroniServer(machine: Machine, options: PatroniOptions): ServerProcess {
  installPackage(PATRONI);
  // Postgres refuses to run as root.
  const [uid, gid] = ["-u", "-g"].map((flag) => Number(execFileSync("id", [flag, "nobody"], { encoding: "utf8" })));
  const home = join(options.folder, machine.address);
  mkdirSync(home);
  chownSync(home, uid!, gid!);
  const path = join(home, "patroni.yml");
  writeFileSync(path, JSON.stringify(configuration(machine, home, options)), { mode: 0o644 });
  // Postgres leaves Patroni's process group. In these namespaces, it and its shared memory still end with Patroni.
  const contained = ["--pid", "--ipc", "--fork", "--mount-proc", `--setuid=${uid}`, `--setgid=${gid}`];
  return new ServerProcess(machine.place({
    program: "/usr/bin/unshare",
    args: [...contained, PATRONI.program, path],
    cwd: home,
    env: { PATH: "/usr/bin:/bin", HOME: home, LC_ALL: "C" },
    logPath: `${home}.log`,
  }));
}

function configuration({ address }: Machine, home: string, { store, isStrict }: PatroniOptions): object {
  const [api, database] = [`${address}:${PATRONI_PORT}`, `${address}:${POSTGRES_PORT}`];
  return {
    scope: "shop",
    name: address,
    etcd3: { hosts: [`${store.address}:${ETCD_PORT}`] },
    restapi: { listen: api, connect_address: api },
    // A watchdog device would reset the real machine.
    watchdog: { mode: "off" },
    bootstrap: {
      dcs: {
        synchronous_mode: true,
        synchronous_mode_strict: isStrict,
        // Patroni acts sooner. Its timeouts keep their defaults, so that a loaded machine causes no failover.
        loop_wait: 2,
        postgresql: { use_pg_rewind: true, parameters: { max_connections: 200 } },
      },
      initdb: ["no-sync", { encoding: "UTF8" }, { locale: "C" }],
    },
    postgresql: {
      listen: database,
      connect_address: database,
      bin_dir: postgresBinaries(POSTGRES_VERSION),
      data_dir: join(home, "data"),
      pgpass: join(home, "pgpass"),
      authentication: { superuser: { username: "postgres" }, replication: { username: "replicator" } },
      pg_hba: ["host all all 127.0.0.0/8 trust", "host replication all 127.0.0.0/8 trust"],
      basebackup: ["no-sync", { checkpoint: "fast" }],
      parameters: { fsync: "off", unix_socket_directories: home, dynamic_shared_memory_type: "sysv", timezone: "UTC" },
    },
  };
}
