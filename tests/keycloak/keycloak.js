// Keycloak with the realm of a company, and with a certificate of that company's own authority.

import { mkdirSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { Background, WORK, run, until } from "./processes.js";

const ORIGIN = "https://127.0.0.1:8443";
export const ISSUER = `${ORIGIN}/realms/company`;
export const AUTHORITY = `${WORK}/authority.crt`;
export const PASSWORD = "password-of-the-tests";
export const CLIENT_SECRET = "secret-of-the-console";
/** Short, so that the tests see renewals. */
const TOKEN_SECONDS = 30;

function user(username, groups, more = {}) {
  // Keycloak interrupts the login of a user whose profile is incomplete.
  const profile = { firstName: username, lastName: "Test", email: `${username}@example.test`, emailVerified: true };
  return { username, enabled: true, groups, credentials: [{ type: "password", value: PASSWORD }], ...profile, ...more };
}

function client(clientId, more) {
  const mapper = (name, config) => ({
    name,
    protocol: "openid-connect",
    protocolMapper: `oidc-${name}-mapper`,
    config: { "access.token.claim": "true", ...config },
  });
  const protocolMappers = [
    mapper("audience", { "included.custom.audience": "kafka" }),
    mapper("group-membership", { "claim.name": "groups", "full.path": "false" }),
  ];
  return { clientId, enabled: true, protocol: "openid-connect", fullScopeAllowed: true, protocolMappers, ...more };
}

function realm(consoleUrl) {
  return {
    realm: "company",
    enabled: true,
    accessTokenLifespan: TOKEN_SECONDS,
    // Each refresh token works once, so two nodes must not renew the same session.
    revokeRefreshToken: true,
    groups: [{ name: "payments-devs" }, { name: "shipping-devs" }, { name: "contractors" }],
    roles: {
      realm: [{ name: "shipper" }, { name: "shipping-lead", composite: true, composites: { realm: ["shipper"] } }],
    },
    users: [
      user("ann", ["/payments-devs"]),
      user("ben", ["/shipping-devs"]),
      user("cat", ["/payments-devs", "/contractors"]),
      user("dan", [], { realmRoles: ["shipping-lead"] }),
      user("eve", ["/payments-devs"]),
      user("manager", [], { clientRoles: { "realm-management": ["realm-admin"] } }),
    ],
    clients: [
      client("chronik-console", { publicClient: false, secret: CLIENT_SECRET, redirectUris: [`${consoleUrl}/login`] }),
      client("chronik-cli", {
        publicClient: true,
        attributes: { "oauth2.device.authorization.grant.enabled": "true" },
      }),
      client("application", { publicClient: true, directAccessGrantsEnabled: true }),
    ],
  };
}

async function createCertificates() {
  const create = (name, more) => {
    const words = `req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=${name} -keyout ${name}.key -out ${name}.crt ${more}`;
    return run("openssl", words.split(" "));
  };
  await create("authority", "-addext keyUsage=keyCertSign");
  await create(
    "server",
    "-CA authority.crt -CAkey authority.key -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
  );
}

export async function startKeycloak(consoleUrl) {
  await createCertificates();

  // Keycloak writes into its installation.
  const home = `${WORK}/keycloak`;
  await run("cp", ["-r", `${process.env.XDG_CACHE_HOME || `${homedir()}/.cache`}/chronik/keycloak`, home]);
  mkdirSync(`${home}/data/import`, { recursive: true });
  writeFileSync(`${home}/data/import/company-realm.json`, JSON.stringify(realm(consoleUrl)));

  const tls = [`--https-certificate-file=${WORK}/server.crt`, `--https-certificate-key-file=${WORK}/server.key`];
  const server = new Background("keycloak", `${home}/bin/kc.sh`, [
    "start-dev",
    "--http-host=127.0.0.1",
    "--import-realm",
    ...tls,
  ]);
  await server.printed(/Listening on/);
  await until("the realm", () => request(`${ISSUER}/protocol/openid-connect/certs`, []).catch(() => null));
}

async function request(url, words) {
  return JSON.parse(
    (await run("curl", ["--silent", "--show-error", "--fail", "--cacert", AUTHORITY, ...words, url])) || "null",
  );
}

export async function tokenOf(name) {
  const form = `grant_type=password&client_id=application&username=${name}&password=${PASSWORD}`;
  return (await request(`${ISSUER}/protocol/openid-connect/token`, ["--data", form])).access_token;
}

async function manage(method, path) {
  return request(`${ORIGIN}/admin/realms/company${path}`, [
    "--request",
    method,
    "--oauth2-bearer",
    await tokenOf("manager"),
  ]);
}

async function pathOfUser(name) {
  const [{ id }] = await manage("GET", `/users?exact=true&username=${name}`);
  return `/users/${id}`;
}

export async function removeFromGroup(name, group) {
  const { id } = await manage("GET", `/group-by-path/${group}`);
  await manage("DELETE", `${await pathOfUser(name)}/groups/${id}`);
}

export async function deleteUser(name) {
  await manage("DELETE", await pathOfUser(name));
}

/** Fills in Keycloak's login form in a page of the browser. */
export async function enterPassword(page, name) {
  // The login page of the console has fields with the same names.
  await page.waitForURL(`${ORIGIN}/**`);
  await page.locator("input[name=username]").fill(name);
  await page.locator("input[name=password]").fill(PASSWORD);
  await page.locator("button[name=login]").click();
}
