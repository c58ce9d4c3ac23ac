// The formats of Kafka's serializers, whose bytes do not say what they are.

/** The names in requests, with their titles. */
export const FORMATS = [
  ["string", "String"],
  ["long", "Long"],
  ["int", "Integer"],
  ["short", "Short"],
  ["double", "Double"],
  ["float", "Float"],
  ["boolean", "Boolean"],
  ["uuid", "UUID"],
  ["hex", "Hex"],
];

/** The formats that the user has chosen; empty for none. @typedef {{ key_format: string, value_format: string }} Formats */

/** The options of the equivalent command. @param {Formats} formats */
export function formatWords({ key_format, value_format }) {
  return [
    ...(key_format ? ["--key-format", key_format] : []),
    ...(value_format ? ["--value-format", value_format] : []),
  ];
}
