// The headers and the partition of new records.

import { useState } from "preact/hooks";
import { el, use } from "../../lib/element.js";
import { Field, TextArea } from "../../parts/field.js";

/**
 * `fields` are for the request, and `words` for the equivalent command.
 * @param {boolean} isCopy A copy has the headers of its original.
 */
export function useEnvelope(isCopy) {
  const [headerText, setHeaderText] = useState("");
  const [partitionText, setPartitionText] = useState("");

  const lines = headerText.split("\n").filter((line) => line.trim() !== "");
  const invalidLine = lines.find((line) => !line.includes("="));
  const headers = lines.map((line) => {
    const [key = "", ...value] = line.split("=");
    return { key, value: value.join("=") };
  });

  const digits = partitionText.trim();
  const isPartitionValid = /^\d{0,9}$/.test(digits);
  const partition = digits === "" ? null : Number(digits);

  return {
    isValid: invalidLine === undefined && isPartitionValid,
    fields: { headers, partition },
    words: [...lines.flatMap((line) => ["-H", line]), ...(digits === "" ? [] : ["-p", digits])],
    controls: [
      !isCopy &&
        use(TextArea, {
          label: "Headers",
          value: headerText,
          change: setHeaderText,
          rows: 2,
          placeholder: "source=web",
        }),
      invalidLine !== undefined && el("p", { class: "warn" }, "Each line of the headers must be NAME=VALUE."),
      use(Field, {
        label: "Partition",
        value: partitionText,
        change: setPartitionText,
        input: { inputMode: "numeric", placeholder: "That of the key" },
      }),
      !isPartitionValid && el("p", { class: "warn" }, "The partition must be a number."),
    ],
  };
}
