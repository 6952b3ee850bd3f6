/** Single Kafka nodes that require a SCRAM login, and each client's settings for them. */
import { execFileSync } from "node:child_process";
import kafkajs from "kafkajs";
import { waitForCluster } from "../brokers/cluster.ts";
import type { ClientOptions, KafkaClient } from "./clients.ts";
import type { Kraft, KraftOptions } from "./kraft.ts";

// Node cannot import these by name.
const { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } = kafkajs;

export type Mechanism = "SCRAM-SHA-256" | "SCRAM-SHA-512";
export const MECHANISMS: readonly Mechanism[] = ["SCRAM-SHA-256", "SCRAM-SHA-512"];

/** Every password has this text, so that one search finds any of them. */
export const SECRET = "s3cret";
/** The publisher and the consumer have separate users, so that neither borrows the other's rights. */
const USERS = ["shop", "reader"] as const;
export type User = typeof USERS[number];

const passwordOf = (user: User): string => `${SECRET}-of-${user}`;

const SCRAM = {
  size: 1,
  settings: { "sasl.enabled.mechanisms": MECHANISMS.join(), ...Object.fromEntries(MECHANISMS.map(loginModule)) },
  formatArgs: USERS.flatMap((user) =>
    MECHANISMS.flatMap((mechanism) => ["--add-scram", `${mechanism}=[name=${user},password=${passwordOf(user)}]`])
  ),
} satisfies KraftOptions;

function loginModule(mechanism: Mechanism): [string, string] {
  return [
    `listener.name.secured.${mechanism.toLowerCase()}.sasl.jaas.config`,
    "org.apache.kafka.common.security.scram.ScramLoginModule required;",
  ];
}

/** A node without TLS, whose users may do only what `grant` allows. */
export const WITH_ACLS: KraftOptions = {
  ...SCRAM,
  securedProtocol: "SASL_PLAINTEXT",
  settings: {
    ...SCRAM.settings,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    // The user of the open listener, which the node and the test's own requests use.
    "super.users": "User:ANONYMOUS",
  },
};

/** Both are in PEM. */
export interface Identity {
  readonly key: string;
  readonly certificate: string;
}

/** Makes a self-signed certificate for 127.0.0.1. */
export function makeIdentity(): Identity {
  const args = "req -x509 -newkey rsa:2048 -nodes -keyout - -subj /CN=kafka " +
    "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
  const output = execFileSync("openssl", args.split(" "), { encoding: "utf8", stdio: "pipe" });
  const [key, certificate] = output.split(/(?=-----BEGIN CERTIFICATE)/);
  return { key: key!, certificate: certificate! };
}

/** A node with TLS, whose users may do anything. */
export function withTls({ key, certificate }: Identity): KraftOptions {
  return {
    ...SCRAM,
    securedProtocol: "SASL_SSL",
    settings: {
      ...SCRAM.settings,
      "ssl.keystore.type": "PEM",
      "ssl.keystore.key": key.replaceAll("\n", "\\n"),
      "ssl.keystore.certificate.chain": certificate.replaceAll("\n", "\\n"),
    },
  };
}

export interface Login {
  readonly mechanism?: Mechanism;
  /** Default: the right one. */
  readonly password?: string;
  /** The only certificate to trust. Without it, the client does not use TLS. */
  readonly ca?: string;
}

/** A client's settings for logging in. */
export function loginAs({ id }: KafkaClient, username: User, login: Login): NonNullable<ClientOptions["connection"]> {
  const { mechanism = "SCRAM-SHA-512", password = passwordOf(username), ca } = login;
  switch (id) {
    case "platformatic":
      return { sasl: { mechanism, username, password }, ...ca && { tls: { ca } } };
    case "kafkajs":
      return { sasl: { mechanism: mechanism.toLowerCase(), username, password }, ...ca && { ssl: { ca } } };
    case "confluent":
      return {
        "security.protocol": ca ? "sasl_ssl" : "sasl_plaintext",
        "sasl.mechanisms": mechanism,
        "sasl.username": username,
        "sasl.password": password,
        // A consumer learns why it cannot connect only when a try ends, by default after 30 seconds.
        "socket.connection.setup.timeout.ms": 5000,
        ...ca && { "ssl.ca.pem": ca },
      };
  }
}

export type Right = readonly [
  user: User,
  operation: "READ" | "WRITE" | "DESCRIBE",
  resource: "TOPIC" | "GROUP",
  name: string,
];

/** Adds ACLs, and waits until the node applies them. */
export async function grant(cluster: Kraft, ...rights: Right[]): Promise<void> {
  await cluster.administer((admin) => admin.createAcls({ acl: rights.map(aclOf) }));
  await untilApplied(cluster, rights, true);
}

/** Removes ACLs, and waits until the node applies that. */
export async function revoke(cluster: Kraft, ...rights: Right[]): Promise<void> {
  await cluster.administer((admin) => admin.deleteAcls({ filters: rights.map(aclOf) }));
  await untilApplied(cluster, rights, false);
}

async function untilApplied(cluster: Kraft, rights: Right[], isGranted: boolean): Promise<void> {
  for (const right of rights) {
    await waitForCluster(`the ACL ${right.join(" ")}`, async () => {
      const { resources } = await cluster.administer((admin) => admin.describeAcls(aclOf(right)));
      return resources.length > 0 === isGranted;
    });
  }
}

function aclOf([user, operation, resource, name]: Right) {
  return {
    principal: `User:${user}`,
    host: "*",
    operation: AclOperationTypes[operation],
    permissionType: AclPermissionTypes.ALLOW,
    resourceType: AclResourceTypes[resource],
    resourceName: name,
    resourcePatternType: ResourcePatternTypes.LITERAL,
  };
}
