// All pages except the overview and the login.

import { el, use } from "./lib/element.js";
import { Access } from "./pages/access.js";
import { Configuration } from "./pages/configuration.js";
import { Connector } from "./pages/connector.js";
import { Connectors } from "./pages/connectors.js";
import { Events } from "./pages/events.js";
import { Group } from "./pages/group.js";
import { Groups } from "./pages/groups.js";
import { Latency } from "./pages/latency.js";
import { Metadata } from "./pages/metadata.js";
import { Mirror } from "./pages/mirror.js";
import { Mirrors } from "./pages/mirrors.js";
import { Nodes } from "./pages/nodes.js";
import { Subject } from "./pages/subject.js";
import { Subjects } from "./pages/subjects.js";
import { Topic } from "./pages/topic.js";
import { Topics } from "./pages/topics.js";
import { Transactions } from "./pages/transactions.js";
import { Head } from "./parts/page.js";

/** @param {import("./lib/route.js").Route} route */
export function pageOf(route) {
  switch (route.page) {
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
