// Start of the console.

import { render } from "preact";
import { App } from "./app.js";
import { SESSION_ENDED } from "./lib/api.js";
import { use } from "./lib/element.js";
import { startNavigation } from "./lib/location.js";
import { completeLogin, loadSession } from "./lib/session.js";

/** For this time, the first view waits for its data. A frame without the data would delay the complete one. */
const STARTING_MS = 200;

document.body.classList.add("starting");
setTimeout(() => document.body.classList.remove("starting"), STARTING_MS);
startNavigation();
addEventListener(SESSION_ENDED, loadSession);
completeLogin().then(loadSession);
render(use(App, {}), document.body);
