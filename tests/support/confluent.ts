import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { env } from "node:process";
import { installCondaPackage } from "./conda.ts";
import { installPackage } from "./debian.ts";
import { runtimePath } from "./processes.ts";

const PACKAGE = "@confluentinc/kafka-javascript";
/** Set `OWED_TEST_CONFLUENT` to test another release, such as 1.9.0, the oldest that is supported. */
const CLIENT_VERSION = env.OWED_TEST_CONFLUENT ?? "1.11.1";
// The newest on conda-forge. Client 1.11.1 ships with 2.16.0, and uses none of its additions.
const LIBRDKAFKA_VERSION = "2.14.1";

// The marker is written last, so an interrupted build is redone.
const BUILD = `
[ -e "$1/.installed" ] && exit
rm -rf "$1" && mkdir "$1" && cd "$1" && echo '{}' >package.json &&
npm install --no-audit --no-fund --loglevel error "$2" && touch .installed`;

/** Installs conda-forge's librdkafka and returns its prefix. */
export function librdkafkaPrefix(): string {
  return installCondaPackage("librdkafka", LIBRDKAFKA_VERSION);
}

/** Builds Confluent's Kafka client for Node, once for all checkouts on this machine, and returns its folder. */
export function confluentClientPath(): string {
  const library = librdkafkaPrefix();
  const askNode = (expression: string): string =>
    execFileSync(runtimePath("node"), ["--print", expression], { encoding: "utf8" }).trim();
  const node = dirname(dirname(askNode("process.execPath")));
  const folder = join(dirname(library), `confluent-${CLIENT_VERSION}-node-${askNode("process.version")}`);
  if (!existsSync(join(folder, ".installed"))) {
    for (const name of ["g++", "make", "python3"]) {
      installPackage({ name, aptPackage: name, program: `/usr/bin/${name}` });
    }
    console.log(`Building ${PACKAGE} ${CLIENT_VERSION} in ${folder}`);
    execFileSync("flock", [`${folder}.lock`, "sh", "-c", BUILD, "sh", folder, `${PACKAGE}@${CLIENT_VERSION}`], {
      stdio: ["ignore", "ignore", "inherit"],
      env: {
        ...env,
        PATH: `${node}/bin:${env.PATH}`,
        npm_config_build_from_source: "true",
        npm_config_nodedir: node,
        JOBS: "2",
        BUILD_LIBRDKAFKA: "0",
        CKJS_LINKING: "dynamic",
        CXXFLAGS: `-O0 -I${node}/include -I${library}/include/librdkafka`,
        LDFLAGS: `-L${library}/lib -Wl,-rpath,${library}/lib`,
      },
    });
  }
  return join(folder, "node_modules", PACKAGE);
}
