// nginx in front of a console, with the configuration that docs/console.md shows.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { awaitState } from "../waiting.cjs";

/** @param {string} target the URL of the console @param {string} prefix */
export async function startProxy(target, prefix) {
  const page = readFileSync(new URL("../../docs/console.md", import.meta.url), "utf8");
  const location = (page.split("```nginx")[1] ?? "").split("```")[0] ?? "";
  const own = location.replaceAll("/kafka", prefix).replace("http://127.0.0.1:9644", new URL(target).origin);
  const free = createServer().listen(0, "127.0.0.1");
  await once(free, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (free.address());
  await once(free.close(), "close");
  const folder = mkdtempSync(`${tmpdir()}/chronik-nginx-`);
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${folder};`)
    .join(" ");
  const server = `server { listen 127.0.0.1:${port}; ${own} }`;
  writeFileSync(
    `${folder}/conf`,
    `daemon off; master_process off; pid ${folder}/pid; events {} http { access_log off; ${paths} ${server} }`,
  );
  const nginx = spawn("nginx", ["-e", "stderr", "-c", `${folder}/conf`], { stdio: "inherit" });
  const url = `http://127.0.0.1:${port}`;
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
