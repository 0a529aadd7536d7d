// What surrounds each page: the navigation, and who is signed in to which broker.

import { brokerHref, href, link } from "../kit/address.js";
import { API_URL } from "../kit/api.js";
import { button } from "../kit/buttons.js";
import { badge } from "../kit/display.js";
import { h } from "../kit/dom.js";
import { icon } from "../kit/icons.js";
import { AREAS } from "./areas.js";
import { themeButton } from "./theme.js";

/** @import { Session } from "../kit/api.js" */

/** @typedef {{signIn: () => unknown, signOut: () => unknown}} SessionActions */

/**
 * Returns the frame, the element for the pages, and a function that marks the current area.
 * @param {Session} session
 * @param {SessionActions} actions
 */
export function frame(session, actions) {
  const main = h("main", { tabindex: -1 });
  const links = AREAS.map(({ id, label }) => h("a", { href: href([id]) }, icon(id), label));
  const sidebar = h("header", { class: "sidebar" },
    h("button", { type: "button", class: "button skip", onclick: () => main.focus() }, "Skip to the content"),
    h("a", { class: "brand", href: href([AREAS[0].id]) }, h("img", { src: "logo.svg", alt: "" }), "Ailurus"),
    h("nav", { class: "areas", "aria-label": "Main" }, links),
    account(session, actions));

  /** @param {string} id */
  function markArea(id) {
    links.forEach((link, index) => (link.ariaCurrent = AREAS[index].id === id ? "page" : null));
  }
  return { element: h("div", { class: "frame" }, sidebar, main), main, markArea };
}

/**
 * @param {Session} session
 * @param {SessionActions} actions
 */
function account({ principal, anonymous, read_only, broker_id, version }, { signIn, signOut }) {
  const name = anonymous ? "Not signed in" : principal.replace(/^User:/, "");
  return h("div", { class: "account" },
    read_only && badge("Read-only", "info"),
    h("div", { class: "account-name truncate", title: principal }, name),
    h("div", { class: "account-actions" },
      button(anonymous ? "Sign in" : "Sign out", anonymous ? signIn : signOut, { small: true }),
      themeButton()),
    h("div", { class: "account-broker" },
      `Broker ${broker_id} · `, link(brokerHref(broker_id), version),
      " · ", link(`${API_URL}/openapi.json`, "API")));
}

// As on many sites, "/" moves to the search field.
document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target instanceof Element && event.target.closest("input, textarea, select, dialog")) return;
  const search = document.querySelector("main input[type=search]");
  if (!(search instanceof HTMLElement)) return;
  event.preventDefault();
  search.focus();
});
