// Deletes a group.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { offsetsName } from "../lib/group.js";
import { navigate } from "../lib/location.js";
import { path } from "../lib/route.js";
import { plural } from "../lib/units.js";
import { Dialog } from "../parts/dialog.js";
import { Field } from "../parts/field.js";

/** @param {{ detail: import("../api").GroupDetail }} properties */
export function DeleteGroup({ detail }) {
  const { group, partitions, members } = detail;
  const [name, setName] = useState("");
  const run = async () => {
    await send("DELETE", path("groups", group));
    navigate("/groups");
    return `Deleted group ${group}.`;
  };
  return use(Dialog, {
    title: `Delete group ${group}`,
    action: "Delete group",
    danger: true,
    ready: name === group,
    command: command("group", "delete", group),
    run,
    children: [
      el(
        "p",
        null,
        `This deletes the ${offsetsName(detail)} of ${plural(partitions.length, "partition")}. Consumers of this group then start as a new group.`,
      ),
      members.length > 0 &&
        el(
          "p",
          { class: "warn" },
          `The group has ${plural(members.length, "member")}. Stop all consumers first; a group with members cannot be deleted.`,
        ),
      use(Field, { label: "Type the name of the group to delete it", value: name, change: setName }),
    ],
  });
}
