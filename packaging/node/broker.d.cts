/** A value of Kafka's `server.properties`. An array becomes a list with commas. */
export type ConfigValue = string | number | boolean | null | readonly (string | number)[];

export interface BrokerOptions {
  /** Names with their numbers of partitions, or texts such as "orders" and "users:3:cleanup.policy=compact". */
  topics?: Readonly<Record<string, number>> | readonly string[] | string;
  /** The path or file URL of a file of `chronik apply` with topics, users, rights, quotas, group settings and schemas. */
  apply?: string | URL;
  /** Keys of Kafka's `server.properties` with their values. */
  config?: Readonly<Record<string, ConfigValue>>;
  /** The size of the cluster, from 1 to 9. The default is 1. */
  nodes?: number;
  /** The time limit of the start. The default is one minute. */
  timeoutMs?: number;
}

/** A running broker on free ports of 127.0.0.1. It does not keep Node.js running, and ends with it in any case. */
export interface Broker {
  /** HOST:PORT of each node, for clients that take a list. */
  readonly addresses: string[];
  /** The value of `bootstrap.servers` for clients. */
  readonly bootstrapServers: string;
  /** The address of the web console, the health checks and the metrics of the first node. */
  readonly consoleUrl: string;
  /** The address of the schema registry of the first node; empty if it is disabled. */
  readonly schemaRegistryUrl: string;
  /** The warnings of the start, such as a configuration key without effect. They are also process warnings. */
  readonly warnings: string[];
  /** The log output of all nodes so far; empty after `stop`. */
  log(): string;
  /** Ends the broker and deletes its data. Further calls do nothing. */
  stop(): Promise<void>;
}

/** The broker did not start. The message contains the reason. */
export class StartError extends Error {}

/** Starts the program in the variable CHRONIK_BIN, or else the one in PATH. Resolves when nodes and topics are ready. */
export function startBroker(options?: BrokerOptions): Promise<Broker>;
