// A mock of the REST API of a Kafka Connect worker, on loopback. tests/connect uses real workers.

import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

export const SINK = "org.example.connect.jdbc.JdbcSinkConnector";
export const SOURCE = "org.example.connect.file.FileSourceConnector";
export const HTML = '<img src="x" onerror="alert(1)">';

const PLUGINS = [
  { class: SINK, type: "sink", version: "1.0" },
  { class: SOURCE, type: "source", version: "1.0" },
];
const KEYS = [
  { name: "connection.url", type: "STRING", required: true, documentation: `The database. ${HTML}` },
  { name: "connection.pin", type: "PASSWORD", required: false, documentation: "Secret only by its type." },
  { name: "batch.size", type: "INT", required: false, default_value: "100", documentation: "Rows of one insert." },
];
const STATES = { pause: "PAUSED", resume: "RUNNING", stop: "STOPPED" };
const WORKER = "connect-1.example:8083";

export class Worker {
  /** By name: `config`, `state`, `offsets`, and the `trace` of a failed task. */
  connectors = new Map();
  /** While this is set, requests get no response. */
  hangs = false;
  url = "";
  #server = createServer(async (request, response) => {
    const body = await text(request);
    if (this.hangs) return;
    const parts = request.url.split("?")[0].split("/").slice(1).map(decodeURIComponent);
    const json = this.#respond(request.method, parts, body && JSON.parse(body));
    response.writeHead(json ? 200 : 404, { "Content-Type": "application/json" });
    response.end(JSON.stringify(json ?? { error_code: 404, message: "not found" }));
  });

  static async start() {
    const worker = new Worker();
    // A change fails if its connection is closed as idle at the same moment.
    worker.#server.keepAliveTimeout = 0;
    await once(worker.#server.listen(0, "127.0.0.1"), "listening");
    worker.url = `http://127.0.0.1:${worker.#server.address().port}`;
    return worker;
  }

  stop() {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  /** @param {string} name @param {Record<string, string>} config @param {{ state?: string, trace?: string }} [status] */
  add(name, config, status) {
    const offsets = [{ partition: { kafka_topic: "orders", kafka_partition: 0 }, offset: { kafka_offset: 1 } }];
    const connector = { config: { name, "connector.class": SINK, ...config }, state: "RUNNING", offsets, ...status };
    this.connectors.set(name, connector);
    return connector;
  }

  #respond(method, [collection, name, part], body) {
    if (collection === "") return { version: "4.1.0" };
    if (collection === "connector-plugins") return !name ? PLUGINS : method === "GET" ? KEYS : validation(body);
    if (name) return this.connectors.has(name) ? this.#respondFor(name, method, part, body) : null;
    if (method === "POST") return info(this.add(body.name, body.config));
    return Object.fromEntries(
      [...this.connectors].map(([key, one]) => [key, { info: info(one), status: status(one) }]),
    );
  }

  #respondFor(name, method, part, body) {
    const connector = this.connectors.get(name);
    if (method === "GET") {
      if (part === "topics") return { [name]: { topics: ["orders"] } };
      if (part === "offsets") return { offsets: connector.offsets };
      return part === "status" ? status(connector) : info(connector);
    }

    if (part === "config") {
      const entries = Object.entries({ ...connector.config, ...body });
      connector.config = Object.fromEntries(entries.filter(([, value]) => value !== null));
    } else if (part === "restart") delete connector.trace;
    else if (part === "offsets") connector.offsets = [];
    else if (part) connector.state = STATES[part];
    else this.connectors.delete(name);
    return {};
  }
}

function info({ config }) {
  return { config, type: config["connector.class"] === SOURCE ? "source" : "sink" };
}

function status({ state, trace }) {
  const task = { id: 0, state: trace ? "FAILED" : state, worker_id: WORKER, trace };
  return { connector: { state, worker_id: WORKER }, tasks: state === "STOPPED" ? [] : [task] };
}

function validation(config) {
  const errors = {
    "connection.url": config["connection.url"] ? [] : ["Missing required configuration"],
    "batch.size": /^\d+$/.test(config["batch.size"] ?? "1") ? [] : ["Not a number of type INT"],
  };
  return { configs: Object.entries(errors).map(([name, found]) => ({ value: { name, errors: found } })) };
}
