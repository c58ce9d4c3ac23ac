// `stream.cjs URL`: reports the events of a stream. The library alone connects again. It is CommonJS for NODE_PATH.

const { EventSource } = require("eventsource");

// The timer of the next attempt does not keep the process alive.
setInterval(() => {}, 60_000);

const events = new EventSource(process.argv[2]);
for (const event of ["start", "message", "binary", "gap", "failure"]) {
  events.addEventListener(event, ({ data }) => console.log(JSON.stringify({ event, ...JSON.parse(data) })));
}

events.onerror = (error) => {
  if (events.readyState !== EventSource.CLOSED) return;

  console.error(`the stream has given up: ${error.message}`);
  process.exit(1);
};
