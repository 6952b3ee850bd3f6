import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { hasMicromamba, installCondaPackage } from "./conda.ts";
import { installPackage } from "./debian.ts";

const supported = [18, 17, 16, 15];

/** The folder with `initdb` and `postgres` of a major version: the system's own, or else conda-forge's. */
export function postgresBinaries(version: number): string {
  const system = systemBinaries(version);
  if (system) return system;
  if (!hasMicromamba()) throw new Error(`Cannot find a Postgres ${version} server: ${remedy(version)}`);
  return join(installCondaPackage("postgresql", `${version}`), "bin");
}

/** Returns `version` if available. Otherwise warns and returns the newest available version. */
export function availablePostgresVersion(version: number): number {
  if (systemBinaries(version) || hasMicromamba()) return version;
  const ofSystem = () => supported.find(systemBinaries);
  if (!ofSystem()) {
    installPackage(
      { name: "Postgres", aptPackage: "postgresql", program: "/usr/lib/postgresql/*/bin/postgres" },
      "install micromamba",
    );
  }
  const other = ofSystem();
  if (!other) throw new Error(`Cannot find a Postgres from ${supported.at(-1)} to ${supported[0]}: ${remedy(version)}`);
  console.error(`Postgres ${version} is unavailable, using ${other}; to get it, ${remedy(version)}`);
  return other;
}

function systemBinaries(version: number): string | undefined {
  return [
    `/usr/lib/postgresql/${version}/bin`,
    `/usr/pgsql-${version}/bin`,
    `/opt/homebrew/opt/postgresql@${version}/bin`,
    `/usr/local/opt/postgresql@${version}/bin`,
    pgConfigBinaries(version),
  ].find((folder) => existsSync(join(folder, "initdb")) && existsSync(join(folder, "postgres")));
}

function pgConfigBinaries(version: number): string {
  try {
    const ask = (flag: string) => execFileSync("pg_config", [flag], { encoding: "utf8", stdio: "pipe" }).trim();
    return ask("--version").startsWith(`PostgreSQL ${version}.`) ? ask("--bindir") : "";
  } catch {
    return "";
  }
}

function remedy(version: number): string {
  return `install the system's package (Debian: postgresql-${version}) or, on Linux, micromamba, ` +
    `or set OWED_TEST_POSTGRES_URL to a server that tests may write to`;
}
