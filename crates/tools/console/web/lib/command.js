// Equivalent commands of the command line.

const DEFAULT_BOOTSTRAP = "127.0.0.1:9092";

/** The address of the cluster for `-b`; set when the session is known. */
let bootstrap = DEFAULT_BOOTSTRAP;

/** @param {string} address */
export function setBootstrap(address) {
  bootstrap = address;
}

/**
 * A command line with quoted arguments. Those that are null are left out.
 * @param {...(string | number | null)} words
 */
export function command(...words) {
  const target = bootstrap === DEFAULT_BOOTSTRAP ? [] : ["-b", bootstrap];
  const all = ["chronik", ...words, ...target].filter((word) => word !== null);
  return all.map((word) => quote(String(word))).join(" ");
}

/** Quotes a word for a POSIX shell. @param {string} word */
export function quote(word) {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
