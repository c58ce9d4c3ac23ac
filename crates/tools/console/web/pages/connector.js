// One connector: state, diagnosis, tasks, configuration and offsets.

import { useState } from "preact/hooks";
import { sourceOf, stateText, useStates } from "../lib/connectors.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { writable } from "../lib/session.js";
import { UNKNOWN } from "../lib/units.js";
import { ControlConnector } from "../dialogs/control-connector.js";
import { DeleteConnector, ResetConnector } from "../dialogs/delete-connector.js";
import { EditConnector } from "../dialogs/edit-connector.js";
import { openDialog } from "../parts/dialog.js";
import { Head, section } from "../parts/page.js";
import { Unchecked, whenLoaded } from "../parts/states.js";
import { Readable } from "../parts/text.js";
import { ConnectorDiagnosis } from "./connector/diagnosis.js";
import { Offsets } from "./connector/offsets.js";
import { stateLabel } from "./connector/state.js";
import { Tasks } from "./connector/tasks.js";

/** @typedef {import("../api").ConnectorDescription} ConnectorDescription */

/** @param {import("../lib/connectors.js").ConnectorName} properties */
export function Connector({ cluster, name }) {
  const data = /** @type {import("../lib/data.js").Data<ConnectorDescription>} */ (
    useStates(sourceOf({ cluster, name }))
  );
  const [refreshes, setRefreshes] = useState(0);
  const refresh = () => {
    data.reload();
    setRefreshes((count) => count + 1);
  };
  return [
    use(Head, {
      title: name,
      state: data.value && [data.failure && "Last known state: ", stateLabel(data.value.health, stateText(data.value))],
      children: data.value && writable.value && actions(data.value, refresh),
    }),
    whenLoaded(data, (connector) => {
      // The diagnosis and the offsets are costly. They are read again only when this key changes.
      const key = JSON.stringify([refreshes, connector.parts.map(({ state, cause }) => [state, cause])]);
      return el(
        "div",
        { class: "connector" },
        properties(connector),
        use(ConnectorDiagnosis, { key: `diagnosis ${key}`, connector, refresh }),
        use(Tasks, { parts: connector.parts }),
        connector.config && configuration(connector.config),
        connector.config && use(Offsets, { key: `offsets ${key}`, connector }),
        use(Unchecked, { items: connector.unchecked }),
      );
    }),
  ];
}

/** @param {ConnectorDescription} connector @param {() => void} saved */
function actions(connector, saved) {
  // A failed task hides that its connector is paused.
  const state = connector.parts.find((part) => part.task === null)?.state;
  const isStopped = state === "STOPPED";
  const control = (/** @type {import("../dialogs/control-connector.js").Action} */ action) =>
    el("button", { onClick: () => openDialog(ControlConnector, { connector, action, saved }) }, action);
  const edit = () => openDialog(EditConnector, { connector, saved });
  return [
    el("button", { onClick: () => openDialog(DeleteConnector, { connector }) }, "Delete"),
    el("button", { onClick: () => openDialog(ResetConnector, { connector, saved }) }, "Reset offsets"),
    !isStopped && control("Stop"),
    control(isStopped || state === "PAUSED" ? "Resume" : "Pause"),
    !isStopped && control("Restart"),
    connector.config && el("button", { class: "main", onClick: edit }, "Edit"),
  ];
}

/** @param {ConnectorDescription} connector */
function properties({ cluster, type, class: plugin, group, topics }) {
  const link = (/** @type {string} */ list, /** @type {string} */ name) =>
    el("a", { class: "inline", href: path(list, name) }, name);
  const topicLinks = topics?.map((topic, index) => [index > 0 && ", ", link("topics", topic)]);
  const values = {
    Cluster: cluster,
    Type: type,
    Plugin: plugin ?? UNKNOWN,
    ...(group === null ? {} : { Group: link("groups", group) }),
    Topics: topics?.length === 0 ? "None used yet" : (topicLinks ?? UNKNOWN),
  };
  const all = Object.entries(values).map(([name, value]) =>
    el("div", { key: name }, el("dt", null, name), el("dd", null, value)),
  );
  return el("dl", { class: "definition" }, all);
}

/** @param {NonNullable<ConnectorDescription["config"]>} config */
function configuration(config) {
  const all = Object.entries(config).map(([key, value]) => [
    el("dt", null, use(Readable, { text: key })),
    el("dd", null, value ? use(Readable, { text: value }) : el("span", { class: "quiet" }, "(empty)")),
  ]);
  return section("Configuration", el("dl", { class: "headers keys code" }, all));
}
