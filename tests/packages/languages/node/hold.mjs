// Starts a broker with the arguments TOPIC and TIMEOUT_MS, prints its address, and exits at the end of the input.

import { startBroker } from "chronik-stream";

const broker = await startBroker({ topics: process.argv[2], timeoutMs: Number(process.argv[3]) });
console.log(broker.bootstrapServers);
process.stdin.resume();
