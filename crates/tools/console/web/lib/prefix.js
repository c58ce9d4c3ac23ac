// The path prefix of a console behind a proxy. Paths in the code lack it; only those that the browser gets have it.

const script = globalThis.document?.querySelector("script[type=module]")?.getAttribute("src") ?? "";

/** Empty, or a path without a final slash. */
export const PREFIX = script.slice(0, Math.max(script.lastIndexOf("/assets/"), 0));
