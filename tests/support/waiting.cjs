// The polling loop of all JavaScript suites. It is CommonJS, which both kinds of modules can load.

const { setTimeout: sleep } = require("node:timers/promises");

/**
 * Returns the first true result of `condition`.
 * @template T
 * @param {string | (() => string)} what a text, or a function that describes the state after the deadline
 * @param {() => T | Promise<T>} condition
 * @returns {Promise<T>}
 */
async function awaitState(what, condition, { timeoutMs = 30_000, everyMs = 20 } = {}) {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const result = await condition();
    if (result) return result;

    if (performance.now() > deadline) {
      throw new Error(`${typeof what === "function" ? what() : what}: not within ${timeoutMs} ms`);
    }
    await sleep(everyMs);
  }
}

module.exports = { awaitState };
