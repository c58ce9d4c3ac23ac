// Serves the page, and passes its requests on to the proxy. The page then needs no CORS setting of the broker.

import { readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { pipeline } from "node:stream";
import { PROXY_URL } from "./proxy.mjs";

const PORT = Number(process.env.PORT ?? 3000);
const FILES = new Map([
  ["GET /", { name: "page.html", type: "text/html" }],
  ["GET /page.mjs", { name: "page.mjs", type: "text/javascript" }],
]);
// A visitor of the page must not reach other topics, or delete one.
const PASSED_ROUTES = new Set([
  "POST /topics/example.images",
  "GET /topics/example.thumbnails/events",
  "GET /topics/dlq.example.images/events",
]);

/** @type {import("node:http").RequestListener} */
function passOn(incoming, response) {
  // The headers include Host. The proxy compares it with Origin, and so refuses writes from the pages of other sites.
  const outgoing = request(PROXY_URL + incoming.url, { method: incoming.method, headers: incoming.headers });
  outgoing.on("response", (answer) => {
    response.writeHead(answer.statusCode ?? 502, answer.headers);
    pipeline(answer, response, () => {});
  });

  // EventSource connects again after a lost connection, but gives up after a status such as 502.
  outgoing.on("error", () => response.destroy());
  incoming.pipe(outgoing);
}

const server = createServer((incoming, response) => {
  const route = `${incoming.method} ${incoming.url?.split("?")[0]}`;
  const file = FILES.get(route);

  if (file) {
    response.writeHead(200, { "Content-Type": `${file.type}; charset=utf-8` });
    response.end(readFileSync(new URL(file.name, import.meta.url)));
  } else if (PASSED_ROUTES.has(route)) {
    passOn(incoming, response);
  } else {
    response.writeHead(404).end();
  }
});

server.on("error", (error) => {
  console.error(`error: ${error.message}; select another port with the variable PORT`);
  process.exit(1);
});
server.listen(PORT, "127.0.0.1", () => console.log(`The page is at http://127.0.0.1:${PORT}`));
