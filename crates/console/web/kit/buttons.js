// Buttons, and links that look like buttons.

import { classes, h } from "./dom.js";
import { icon } from "./icons.js";
import { report, toast } from "./toasts.js";

/** @import { Child } from "./dom.js" */
/** @import { IconName } from "./icons.js" */

/**
 * @typedef {object} ButtonOptions
 * @property {"primary" | "danger" | "quiet"} [kind]
 * @property {boolean} [small]
 * @property {IconName} [icon]
 * @property {boolean} [writes] Whether the action changes something. Read-only mode hides it.
 * @property {boolean} [disabled]
 * @property {string} [label] The name for screen readers, if the text is missing or not enough.
 */

/**
 * Returns a button. It is busy until `onClick` has finished, and shows what `onClick` throws.
 * @param {Child} text
 * @param {(event: MouseEvent) => unknown} onClick
 * @param {ButtonOptions} [options]
 */
export function button(text, onClick, options = {}) {
  const props = { type: "button", disabled: options.disabled, ...appearance(text, options) };
  const element = h("button", props, options.icon && icon(options.icon), text);
  element.addEventListener("click", (event) => whileBusy(element, () => onClick(event)).catch(report));
  return element;
}

/**
 * Returns a link that looks like a button.
 * @param {Child} text
 * @param {string} address
 * @param {ButtonOptions} [options]
 */
export function linkButton(text, address, options = {}) {
  return h("a", { href: address, ...appearance(text, options) }, options.icon && icon(options.icon), text);
}

/**
 * Returns a small button that copies a text to the clipboard.
 * @param {string} text
 * @param {string} [label]
 */
export function copyButton(text, label = "Copy") {
  const element = button(null, async () => {
    // Browsers offer the clipboard's API only with HTTPS and on the local machine.
    if (window.isSecureContext) await navigator.clipboard.writeText(text);
    else copyBySelection(text, element);
    toast("Copied.");
  }, { kind: "quiet", small: true, icon: "copy", label });
  return element;
}

/**
 * Lets the browser save a text as a file.
 * @param {string} fileName
 * @param {BlobPart} text
 * @param {string} [type]
 */
export function download(fileName, text, type = "application/octet-stream") {
  const address = URL.createObjectURL(new Blob([text], { type }));
  h("a", { href: address, download: fileName }).click();
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
}

/**
 * Runs an action unless the button is still busy with the last one. The button keeps the focus,
 * which a disabled one would lose.
 * @param {HTMLElement} element
 * @param {() => unknown} action
 */
export async function whileBusy(element, action) {
  if (element.ariaDisabled === "true") return;
  element.ariaDisabled = "true";
  try {
    await action();
  } finally {
    element.ariaDisabled = null;
  }
}

/**
 * @param {Child} text
 * @param {ButtonOptions} options
 */
function appearance(text, { kind, small, writes, label }) {
  const names = classes("button", kind, small && "compact", writes && "writes", !text && "icon-only");
  return { class: names, "aria-label": label, title: text ? null : label };
}

/**
 * @param {string} text
 * @param {HTMLElement} control
 */
function copyBySelection(text, control) {
  const area = h("textarea", { class: "sr-only", value: text });
  control.after(area);
  area.select();
  const isCopied = document.execCommand("copy");
  area.remove();
  control.focus();
  if (!isCopied) throw new Error("The browser does not allow copying on this page.");
}
