// The whole console: login, or the frame with the page that the URL names.

import { signal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { el, use } from "./lib/element.js";
import { useLive, useOnce } from "./lib/data.js";
import { place } from "./lib/location.js";
import { parseRoute } from "./lib/route.js";
import { loadSession, session, sessionFailure } from "./lib/session.js";
import { Login } from "./pages/login.js";
import { Overview } from "./pages/overview.js";
import { Dialogs } from "./parts/dialog.js";
import { Header } from "./parts/header.js";
import { Navigation } from "./parts/navigation.js";
import { OutageLine } from "./parts/problems.js";
import { Empty, FailureMessage, Incomplete, Loading } from "./parts/states.js";
import { withRange } from "./parts/time-range.js";

/** @typedef {import("./lib/data.js").Data<import("./api").Overview>} Summary */

const SUMMARY = "/overview";
/** Time between updates of the counts in the navigation, while another page is live. */
const COUNTS_MS = 10_000;
/** Pages whose data does not depend on all nodes. */
const ALWAYS_COMPLETE = ["access", "configuration", "connector", "connectors", "metadata", "missing", "schema", "schemas"];

const otherPages = signal(/** @type {typeof import("./pages.js") | "loading" | "failed"} */ ("loading"));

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
  return route.page === "overview" ? use(Overview, { data: overview }) : use(OtherPage, { route });
}

/**
 * The overview needs a quarter of all modules, so the first view does not wait for the rest.
 * @param {{ route: import("./lib/route.js").Route }} properties
 */
function OtherPage({ route }) {
  useEffect(() => {
    import("./pages.js").then(
      (loaded) => (otherPages.value = loaded),
      () => (otherPages.value = "failed"),
    );
  }, []);

  const pages = otherPages.value;
  if (pages === "loading") return use(Loading, {});
  // A browser remembers a failed import until the document is loaded again.
  if (pages === "failed") return use(Empty, { text: "The node did not send this page.", action: "Try again", run: () => location.reload() });
  return pages.pageOf(route);
}
