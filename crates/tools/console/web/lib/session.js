// The session: cluster, version, rights and user.

import { computed, signal } from "@preact/signals";
import { get, send } from "./api.js";
import { setBootstrap } from "./command.js";
import { forgetValues } from "./data.js";
import { navigate, place } from "./location.js";

/** @typedef {import("../api").Session} Session */

export const session = signal(/** @type {Session | null} */ (null));
export const sessionFailure = signal(/** @type {import("./api.js").Failure | null} */ (null));

/** The failure of the last login at the identity provider, or of the last logout. */
export const providerFailure = signal(/** @type {import("./api.js").Failure | null} */ (null));

/** The page to which the identity provider sends the browser. */
const CALLBACK_PAGE = "/login";
/** The key of the URL that was open before the login, in the storage of the tab. */
const URL_BEFORE = "url-before-login";

/** Whether the console may change the cluster. */
export const writable = computed(() => session.value?.mode === "full");

/** @param {Session} value */
function accept(value) {
  if (session.value && session.value.user !== value.user) forgetValues();
  setBootstrap(value.bootstrap);
  session.value = value;
  sessionFailure.value = null;
}

export async function loadSession() {
  await get("/session").then(accept, (failure) => (sessionFailure.value = failure));
}

/** @param {string} user @param {string} password */
export async function login(user, password) {
  accept(await send("POST", "/login", { user, password }));
}

/** Leaves the console for the login at the identity provider. */
export async function loginAtProvider() {
  const address = /** @type {import("../api").ProviderAddress} */ (await send("POST", "/login/provider"));
  sessionStorage.setItem(URL_BEFORE, place.value.path + location.search);
  location.assign(address.url);
}

/** Completes the login if the identity provider has sent the browser back. Returns to the page that was open before. */
export async function completeLogin() {
  const { path, query } = place.value;
  if (path !== CALLBACK_PAGE) return;
  navigate(sessionStorage.getItem(URL_BEFORE) ?? "/", { replace: true });
  if (!query.has("state")) return;
  await send("POST", "/login/callback", Object.fromEntries(query)).catch((failure) => (providerFailure.value = failure));
}

export async function logout() {
  providerFailure.value = null;
  await send("POST", "/logout").catch((failure) => (providerFailure.value = failure));
  await loadSession();
}
