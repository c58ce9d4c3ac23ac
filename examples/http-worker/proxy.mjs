// Requests to the HTTP proxy of the broker.

export const PROXY_URL = process.env.PROXY_URL ?? "http://127.0.0.1:8082";

/**
 * Returns the JSON of the response, and throws after any other status than 2xx.
 * @param {"GET" | "POST"} method
 * @param {string} path
 * @param {object} [body]
 */
export async function request(method, path, body) {
  const response = await fetch(PROXY_URL + path, {
    method,
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(body),
  });

  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path} has the status ${response.status}: ${text}`);
  return text ? JSON.parse(text) : null;
}
