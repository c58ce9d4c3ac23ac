// The whole console: login, or the frame with the page that the URL names.

import { useEffect, useRef } from "preact/hooks";
import { el, use } from "./lib/element.js";
import { useLive, useOnce } from "./lib/data.js";
import { place } from "./lib/location.js";
import { parseRoute } from "./lib/route.js";
import { loadSession, session, sessionFailure } from "./lib/session.js";
import { Access } from "./pages/access.js";
import { Configuration } from "./pages/configuration.js";
import { Connector } from "./pages/connector.js";
import { Connectors } from "./pages/connectors.js";
import { Events } from "./pages/events.js";
import { Group } from "./pages/group.js";
import { Groups } from "./pages/groups.js";
import { Latency } from "./pages/latency.js";
import { Login } from "./pages/login.js";
import { Metadata } from "./pages/metadata.js";
import { Mirror } from "./pages/mirror.js";
import { Mirrors } from "./pages/mirrors.js";
import { Nodes } from "./pages/nodes.js";
import { Overview } from "./pages/overview.js";
import { Subject } from "./pages/subject.js";
import { Subjects } from "./pages/subjects.js";
import { Topic } from "./pages/topic.js";
import { Topics } from "./pages/topics.js";
import { Transactions } from "./pages/transactions.js";
import { Dialogs } from "./parts/dialog.js";
import { Header } from "./parts/header.js";
import { Navigation } from "./parts/navigation.js";
import { OutageLine } from "./parts/problems.js";
import { Head } from "./parts/page.js";
import { FailureMessage, Incomplete, Loading } from "./parts/states.js";
import { withRange } from "./parts/time-range.js";

/** @typedef {import("./lib/data.js").Data<import("./api").Overview>} Summary */

const SUMMARY = "/overview";
/** Time between updates of the counts in the navigation, while another page is live. */
const COUNTS_MS = 10_000;
/** Pages whose data does not depend on all nodes. */
const ALWAYS_COMPLETE = ["access", "configuration", "connector", "connectors", "metadata", "missing", "schema", "schemas"];

export function App() {
  const { value } = session;
  if (sessionFailure.value) return el("main", null, use(FailureMessage, { failure: sessionFailure.value, retry: loadSession }));
  if (!value) return el("main", null, use(Loading, {}));
  return value.login_required && !value.user ? use(Login, {}) : use(Frame, {});
}

function Frame() {
  const main = useRef(/** @type {HTMLElement | null} */ (null));
  const route = parseRoute(place.value.path);
  const live = /** @type {Summary} */ (useLive(route.page === "overview" ? withRange(SUMMARY) : null));
  const once = /** @type {Summary} */ (useOnce(route.page === "overview" ? null : SUMMARY, COUNTS_MS));
  const overview = route.page === "overview" ? live : once;
  const page = route.page + objectOf(route);
  const shown = useRef(page);
  useEffect(() => {
    if (shown.current !== page) main.current?.focus({ preventScroll: true });
    shown.current = page;
  }, [page]);
  const problems = overview.value?.problems.length ?? 0;
  useEffect(() => {
    const icon = /** @type {HTMLLinkElement | null} */ (document.querySelector("link[rel=icon]"));
    if (icon) icon.href = icon.href.replace(/favicon.*$/, problems > 0 ? "favicon-problem.svg" : "favicon.svg");
  }, [problems > 0]);
  // The overview shows this sentence below its problems.
  const incomplete = route.page === "overview" || ALWAYS_COMPLETE.includes(route.page) ? null : (overview.value?.incomplete ?? null);
  const outage = route.page !== "overview" && use(OutageLine, { problems: overview.value?.problems ?? [] });
  return [
    use(Header, {}),
    el(
      "div",
      { class: "frame" },
      use(Navigation, { page: route.page, overview: overview.value }),
      el("main", { ref: main, tabIndex: -1, key: page }, outage, use(Incomplete, { text: incomplete }), pageOf(route, overview)),
    ),
    use(Dialogs, {}),
  ];
}

/** The name of the object that a page shows. @param {import("./lib/route.js").Route} route */
function objectOf(route) {
  if ("topic" in route) return route.topic;
  if ("group" in route) return route.group;
  if ("subject" in route) return route.subject;
  if (route.page === "connector") return `${route.cluster}/${route.name}`;
  return "mirror" in route ? route.mirror : "";
}

/** @param {import("./lib/route.js").Route} route @param {Summary} overview */
function pageOf(route, overview) {
  switch (route.page) {
    case "overview":
      return use(Overview, { data: overview });
    case "topics":
      return use(Topics, {});
    case "topic":
      return use(Topic, route);
    case "schemas":
      return use(Subjects, {});
    case "schema":
      return use(Subject, route);
    case "groups":
      return use(Groups, {});
    case "group":
      return use(Group, route);
    case "transactions":
      return use(Transactions, {});
    case "mirrors":
      return use(Mirrors, {});
    case "mirror":
      return use(Mirror, route);
    case "connectors":
      return use(Connectors, {});
    case "connector":
      return use(Connector, route);
    case "nodes":
      return use(Nodes, {});
    case "configuration":
      return use(Configuration, {});
    case "events":
      return use(Events, {});
    case "latency":
      return use(Latency, {});
    case "metadata":
      return use(Metadata, {});
    case "access":
      return use(Access, route);
    case "missing":
      return use(Head, {
        title: "Page not found",
        state: ["No page has this address. ", el("a", { href: "/" }, "Open the overview")],
      });
  }
}
