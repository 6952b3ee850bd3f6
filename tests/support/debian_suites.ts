/** Unpacks packages of other Debian suites than the system's. The system's sources and packages stay as they are. */
import { execFileSync } from "node:child_process";
import { installOnce } from "./install_once.ts";

/** A package whose programs run when it is only unpacked. */
export interface SuitePackage {
  readonly name: string;
  /** The major and minor version that the suite has. */
  readonly version: string;
  readonly suite: string;
}

// apt gets its own sources and lists, and checks the suite's signature as usual.
const UNPACK = `
prefix=$1 name=$2 version=$3 suite=$4 mirror=$5
mkdir -p "$prefix/apt/lists/partial" && cd "$prefix/apt"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" >sources.list
private_apt() {
  apt-get -qq -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=/dev/null \\
    -o Dir::State::Lists="$PWD/lists" -o Dir::Cache="$PWD" -o APT::Sandbox::User="$(id -un)" "$@"
}
private_apt update
private_apt download "$name=$version.*"
dpkg-deb --extract ./*.deb "$prefix"
rm -rf "$prefix/apt"`;

/** Unpacks a package once for all checkouts on this machine, and returns the folder that stands for `/`. */
export function unpackDebianPackage({ name, version, suite }: SuitePackage): string {
  try {
    return installOnce("debian", `${name}-${version}`, UNPACK, () => [name, version, suite, debianMirror()]);
  } catch (cause) {
    throw new Error(
      `Cannot unpack ${name} ${version} from Debian's ${suite}. It needs apt with a Debian source, and ` +
        "debian-archive-keyring. If the suite has moved on, update tests/support/broker_programs.ts",
      { cause },
    );
  }
}

/** The mirror that the system's apt uses. */
function debianMirror(): string {
  const args = ["indextargets", "--no-release-info", "--format", "$(REPO_URI)"];
  const sources = execFileSync("apt-get", args, { encoding: "utf8" }).split("\n");
  const mirror = sources.find((uri) => uri.endsWith("/debian/"));
  if (mirror === undefined) throw new Error("None of apt's sources is a Debian mirror");
  return mirror;
}
