// Explains whether a user may do something.

import { useState } from "preact/hooks";
import { get } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { withQuery } from "../lib/route.js";
import { distinctLines } from "../lib/text.js";
import { Dialog } from "../parts/dialog.js";
import { Field, Select, TextArea } from "../parts/field.js";
import { OPERATIONS, resourceOf, ResourceFields } from "../parts/resource.js";

/** @typedef {import("../api").Decision} Decision */

export function CheckRight() {
  const [user, setUser] = useState("");
  const [groupLines, setGroupLines] = useState("");
  const [type, setType] = useState("topic");
  const [name, setName] = useState("");
  const [host, setHost] = useState("");
  const [chosen, setOperation] = useState("read");
  const [answer, setAnswer] = useState(/** @type {{ question: string, decision: Decision } | null} */ (null));
  const possible = (OPERATIONS[type] ?? []).filter((one) => one !== "all");
  const operation = possible.includes(chosen) ? chosen : (possible[0] ?? "");
  const resource = resourceOf(type, name);
  const groups = distinctLines(groupLines);
  const groupQuery = groups.map((group) => `&${new URLSearchParams({ group })}`).join("");
  const question = withQuery("/acls/decision", { user, operation, resource, host: host.trim() }) + groupQuery;
  const options = [...groups.flatMap((group) => ["--group", group]), ...(host ? ["--host", host] : [])];
  const run = async () => {
    setAnswer({ question, decision: await get(question) });
    return null;
  };
  const decision = answer?.question === question ? answer.decision : null;
  return use(Dialog, {
    title: "Check access",
    action: "Check",
    ready: user !== "" && resource !== null,
    command: command("acl", "explain", user || "USER", operation, resource ?? "RESOURCE", ...options),
    run,
    children: [
      el(
        "div",
        { class: "pair" },
        use(Field, { label: "User", value: user, change: setUser }),
        use(Select, { label: "Operation", value: operation, options: possible.map((one) => [one, one]), change: setOperation }),
      ),
      use(ResourceFields, { type, name, setType, setName }),
      use(TextArea, { label: "Groups in the token", value: groupLines, change: setGroupLines, rows: 2, placeholder: "One group in each line" }),
      use(Field, { label: "From address", value: host, change: setHost, input: { placeholder: "IP address of the client" } }),
      el("div", { role: "status" }, decision && result(decision)),
    ],
  });
}

/** @param {Decision} decision */
function result({ allowed, reason, entry }) {
  return [
    el("p", { class: allowed ? "good" : "bad" }, el("strong", null, allowed ? "Allowed" : "! Denied")),
    el("p", null, entry ? ["This ACL decides: ", el("code", null, reason)] : `${reason.charAt(0).toUpperCase()}${reason.slice(1)}.`),
  ];
}
