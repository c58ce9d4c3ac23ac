// The script of the page: it shows two topics, and submits jobs.

/* global document, EventSource */

const ROWS_MAX = 100;

/** @param {string} selector */
const find = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector));

/**
 * Shows the records of a topic, the newest first.
 * @param {string} topic
 * @param {string} section
 */
function show(topic, section) {
  const state = find(`${section} small`);
  const list = find(`${section} ul`);

  // After a lost connection, the browser continues behind the last event.
  const events = new EventSource(`topics/${topic}/events?from=start`);
  events.addEventListener("start", () => (state.textContent = "live"));
  events.onerror = () => {
    state.textContent = events.readyState === EventSource.CLOSED ? "failed; reload the page" : "connecting";
  };

  events.onmessage = (event) => {
    const { offset, value } = JSON.parse(event.data);

    // Any producer can write a record, so its text must never become HTML.
    const row = document.createElement("li");
    row.textContent = `${offset}: ${JSON.stringify(value)}`;
    list.prepend(row);
    list.children[ROWS_MAX]?.remove();
  };
}

/** @param {string} file */
async function submit(file) {
  const response = await fetch("topics/example.images", {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ records: [{ value: { file } }] }),
  });

  const result = await response.json();
  if (!response.ok) throw new Error(result.message);
  return result.offsets[0].offset;
}

show("example.thumbnails", "#thumbnails");
show("dlq.example.images", "#dead-letters");

find("form").onsubmit = async (event) => {
  event.preventDefault();
  const input = /** @type {HTMLInputElement} */ (find("input"));

  try {
    find("output").textContent = `The job has the offset ${await submit(input.value)}.`;
  } catch (error) {
    find("output").textContent = `The job is not confirmed. ${error}`;
  }
};
