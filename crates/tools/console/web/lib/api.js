// Requests to the API of the console.

import { PREFIX } from "./prefix.js";

export const BASE = "/api/v1";

/** The event after which the session must be read again. */
export const SESSION_ENDED = "session-ended";
const UNAUTHORIZED = 401;

/** A failed request: what failed and why, the next step, and a command that helps. */
export class Failure extends Error {
  /** @param {string} message @param {{ status?: number, hint?: string | null, command?: string | null, is_denial?: boolean, invalid_keys?: import("../api").ApiError["invalid_keys"] }} [details] */
  constructor(message, { status = 0, hint = null, command = null, is_denial: isDenial = false, invalid_keys: invalidKeys } = {}) {
    super(message);
    this.status = status;
    this.hint = hint;
    this.command = command;
    /** Each repetition would be another denial in the audit log. */
    this.isDenial = isDenial;
    /** The reason for each key of a connector that is invalid. */
    this.invalidKeys = new Map(Object.entries(invalidKeys ?? {}));
  }
}

/**
 * @template Body
 * @param {string} path relative to the API, with the query
 * @param {AbortSignal} [signal]
 * @returns {Promise<Body>}
 */
export async function get(path, signal) {
  const response = await open(path, { signal: signal ?? null });
  return response.json();
}

/**
 * Sends a change.
 * @template Body
 * @param {"POST" | "PATCH" | "DELETE"} method
 * @param {string} path
 * @param {object} [body]
 * @returns {Promise<Body>}
 */
export async function send(method, path, body = {}) {
  const headers = { "Content-Type": "application/json", "X-Chronik": "1" };
  const response = await open(path, { method, headers, body: JSON.stringify(body) });
  return response.json();
}

/**
 * Starts a request. Throws a `Failure` unless the response is successful.
 * @param {string} path
 * @param {RequestInit} init
 */
export async function open(path, init) {
  let response;
  try {
    response = await fetch(PREFIX + BASE + path, init);
  } catch (error) {
    if (init.signal?.aborted) throw error;
    throw new Failure("The node that serves this console does not respond.", {
      hint: "It may be stopped. Every other node serves the console, too.",
      command: "chronik cluster status",
    });
  }
  if (response.ok) return response;
  if (response.status === UNAUTHORIZED) dispatchEvent(new Event(SESSION_ENDED));
  const body = await response.json().catch(() => null);
  throw failureOf(body, response.status);
}

/** @param {Partial<import("../api").ApiError> | null} body @param {number} [status] */
export function failureOf(body, status = 0) {
  return new Failure(
    body?.error ?? (status ? `The node responded with HTTP status ${status}.` : "The node does not know this address."),
    { ...body, status },
  );
}
