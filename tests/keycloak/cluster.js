// Three nodes that trust Keycloak, and nginx, which sends each request to the next of their consoles.

import { writeFileSync } from "node:fs";
import { binary } from "../console/cluster.js";
import { nginxFile } from "../console/proxy.js";
import { AUTHORITY, CLIENT_SECRET, ISSUER, PASSWORD } from "./keycloak.js";
import { Background, WORK, run, until } from "./processes.js";

export const NODES = [1, 2, 3];
export const CONSOLE = "http://127.0.0.1:9640";
/** A node adds its ID to each port. The listeners GROUPS and ROLES read different claims. */
const PORTS = { GROUPS: 9100, ROLES: 9200, CONTROLLER: 9300, ADMIN: 9640 };
const LOGIN_MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";

export const address = (listener, node) => `127.0.0.1:${PORTS[listener] + node}`;
export const bootstrap = (listener) => NODES.map((node) => address(listener, node)).join(",");

function settings(node) {
  const trust = `${LOGIN_MODULE} required ssl.truststore.location="${AUTHORITY}" ssl.truststore.type="PEM";`;
  return {
    "node.id": node,
    listeners: ["GROUPS", "ROLES", "CONTROLLER"].map((name) => `${name}://${address(name, node)}`).join(","),
    "listener.security.protocol.map": "GROUPS:SASL_PLAINTEXT,ROLES:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "inter.broker.listener.name": "GROUPS",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": NODES.map((id) => `${id}@${address("CONTROLLER", id)}`).join(","),
    "cluster.secret": "5f1c9a7e3b2d48c6a0e4f8b17d3c6592",
    "admin.listener": address("ADMIN", node),
    "schema.registry.listener": "",
    "default.replication.factor": 3,
    "journal.file.bytes": 16 << 20,
    "audit.enable": true,
    "http.trusted.proxies": "127.0.0.1",

    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin",
    "bootstrap.scram.credentials": `SCRAM-SHA-512=[name=admin,password=${PASSWORD}]`,
    "sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER",
    "sasl.oauthbearer.jwks.endpoint.url": `${ISSUER}/protocol/openid-connect/certs`,
    "sasl.oauthbearer.expected.issuer": ISSUER,
    "sasl.oauthbearer.expected.audience": "kafka",
    "sasl.oauthbearer.sub.claim.name": "preferred_username",
    "sasl.oauthbearer.groups.claim.name": "groups",
    "listener.name.roles.sasl.oauthbearer.groups.claim.name": "realm_access.roles",
    "listener.name.groups.oauthbearer.sasl.jaas.config": trust,
    "listener.name.roles.oauthbearer.sasl.jaas.config": trust,
    "console.oidc.issuer": ISSUER,
    "console.oidc.client.id": "chronik-console",
    "console.oidc.client.secret": CLIENT_SECRET,
  };
}

/** Runs a command with a profile. */
export const chronik = (profile, command) => run(binary, ["-P", profile, ...command.split(" ")]);

export function createProfile(name, properties = []) {
  const flags = ["security.protocol=SASL_PLAINTEXT", ...properties].flatMap((property) => ["--set", property]);
  return run(binary, ["profile", "set", name, "-b", bootstrap("GROUPS"), ...flags]);
}

async function startProxy() {
  const nodes = NODES.map((node) => address("ADMIN", node));
  writeFileSync(`${WORK}/nginx.conf`, nginxFile({ nodes, listen: new URL(CONSOLE).host, prefix: "", folder: WORK }));
  new Background("nginx", "nginx", ["-e", "stderr", "-c", `${WORK}/nginx.conf`]);
  await until("nginx", () => fetch(`${CONSOLE}/livez`).catch(() => null));
}

export class Cluster {
  nodes = new Map();
  starts = 0;

  async start() {
    await createProfile("admin", ["sasl.mechanism=SCRAM-SHA-512", "sasl.username=admin", `sasl.password=${PASSWORD}`]);
    await this.startNodes(NODES);
    await startProxy();
  }

  async startNodes(ids) {
    this.starts += 1;
    for (const id of ids) {
      const flags = Object.entries(settings(id)).flatMap(([key, value]) => ["--override", `${key}=${value}`]);
      this.nodes.set(
        id,
        new Background(`node-${id}-${this.starts}`, binary, ["start", "--data-dir", `data-${id}`, ...flags]),
      );
    }
    for (const id of ids) await this.nodes.get(id).printed(/chronik ready:/);
    await chronik("admin", "cluster health --nodes 3 --wait 60s");
  }

  /** Runs `steps` while a node is killed. */
  async without(id, steps) {
    await this.nodes.get(id).kill();
    try {
      await steps();
    } finally {
      await this.startNodes([id]);
    }
  }
}
