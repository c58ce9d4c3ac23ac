// nginx in front of consoles, with the configuration that docs/console.md shows.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { awaitState } from "../support/waiting.cjs";

/**
 * The file of the manual for these addresses.
 * @param {{ nodes: string[], listen: string, prefix: string, folder: string }} setup with one node, it stands for all three
 */
export function nginxFile({ nodes, listen, prefix, folder }) {
  const page = readFileSync(new URL("../../docs/console.md", import.meta.url), "utf8");
  const printed = (page.split("```nginx")[1] ?? "").split("```")[0] ?? "";
  const own = printed
    .replaceAll(/kafka-(\d):9644/g, (_, id) => nodes[(id - 1) % nodes.length] ?? "")
    .replace("listen 80;", `listen ${listen}; add_header X-Node $upstream_addr always;`)
    .replace("X-Forwarded-Prefix /kafka", `X-Forwarded-Prefix "${prefix}"`)
    .replace("location /kafka/", `location ${prefix}/`);
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${folder};`);
  const http = `http { access_log off; ${paths.join(" ")}\n${own} }`;
  return `daemon off; master_process off; pid ${folder}/nginx.pid; events {} ${http}`;
}

/** @param {string} target the URL of the console @param {string} prefix */
export async function startProxy(target, prefix) {
  const free = createServer().listen(0, "127.0.0.1");
  await once(free, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (free.address());
  await once(free.close(), "close");
  const folder = mkdtempSync(`${tmpdir()}/chronik-nginx-`);
  const listen = `127.0.0.1:${port}`;
  writeFileSync(`${folder}/conf`, nginxFile({ nodes: [new URL(target).host], listen, prefix, folder }));
  const nginx = spawn("nginx", ["-e", "stderr", "-c", `${folder}/conf`], { stdio: "inherit" });
  const url = `http://${listen}`;
  await awaitState("the start of nginx", () => {
    if (nginx.exitCode !== null) throw new Error("nginx has ended");
    return fetch(url).catch(() => null);
  });
  async function stop() {
    if (nginx.kill("SIGKILL")) await once(nginx, "exit");
    rmSync(folder, { recursive: true });
  }
  return { url, stop };
}
