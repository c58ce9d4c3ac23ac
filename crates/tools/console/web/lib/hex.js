// Hexadecimal dump: offset, 16 bytes and their ASCII characters in each line.

/** @param {Uint8Array} data */
export function hexDump(data) {
  const lines = [];
  for (let at = 0; at < data.length; at += 16) {
    const row = Array.from(data.subarray(at, at + 16));
    const codes = row.map((byte) => byte.toString(16).padStart(2, "0"));
    const characters = row.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : "."));
    const halves = [codes.slice(0, 8).join(" "), codes.slice(8).join(" ")].join("  ");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${halves.padEnd(48)}  ${characters.join("")}`);
  }
  return lines.join("\n");
}

/** The bytes of a content that the API sent as text or as base64. @param {{ text: string | null, base64: string | null }} content */
export function contentBytes(content) {
  if (content.text !== null) return new TextEncoder().encode(content.text);
  return Uint8Array.from(atob(content.base64 ?? ""), (character) => character.charCodeAt(0));
}
