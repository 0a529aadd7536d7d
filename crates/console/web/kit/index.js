// The kit: everything that pages build on. Pages import only this file.

/** @typedef {import("./dom.js").Child} Child */
/** @typedef {import("./dom.js").Props} Props */
/** @typedef {import("./address.js").Query} Query */
/** @typedef {import("./api.js").Session} Session */
/** @typedef {import("./view.js").View} View */
/** @typedef {import("./display.js").Tone} Tone */
/** @typedef {import("./display.js").Figure} Figure */
/** @typedef {import("./tabs.js").Tab} Tab */
/** @typedef {import("./charts.js").Series} Series */
/** @typedef {import("./table.js").TableQuery} TableQuery */
/**
 * @template Row
 * @typedef {import("./table.js").Column<Row>} Column
 */

export * as format from "./format.js";
export { brokerHref, href, link } from "./address.js";
export { ApiError } from "./api.js";
export { button, copyButton, download, linkButton } from "./buttons.js";
export { timeChart } from "./charts.js";
export { confirm, dialog, formDialog } from "./dialogs.js";
export { badge, card, code, facts, figures, meter, notice, sentence, time } from "./display.js";
export { fill, h, svg } from "./dom.js";
export { checkbox, field, form, input, segmented, select, textarea } from "./forms.js";
export { icon } from "./icons.js";
export { colouredJson, foldedJson } from "./json.js";
export { HOLD_MAX_MS, live } from "./live.js";
export { empty, failure, loading } from "./states.js";
export { isInUse, swap } from "./swap.js";
export { plainTable, table } from "./table.js";
export { tabs, topicTabs } from "./tabs.js";
export { report, toast } from "./toasts.js";
