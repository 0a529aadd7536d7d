// The form of a search, and its parameters in the address.

import { button, checkbox, field, h, input, select } from "../../kit/index.js";

/** @import { View } from "../../kit/index.js" */
/** @import { Decoding, Search } from "./api.js" */

const STARTS = [
  { value: "newest", label: "Newest first" },
  { value: "oldest", label: "Oldest first" },
  { value: "offset", label: "From an offset" },
  { value: "time", label: "From a time" },
  { value: "live", label: "Live tail" },
];

/** The formats of keys and of values. The first one follows the choice "Decode by schema". */
const FORMATS = [
  { value: "", label: "Automatic" },
  { value: "stored", label: "As stored" },
  { value: "schema", label: "By schema" },
  { value: "short", label: "Short (2 bytes)" },
  { value: "int", label: "Integer (4 bytes)" },
  { value: "long", label: "Long (8 bytes)" },
  { value: "float", label: "Float (4 bytes)" },
  { value: "double", label: "Double (8 bytes)" },
  { value: "uuid", label: "UUID (16 bytes)" },
  { value: "msgpack", label: "MessagePack" },
  { value: "connect", label: "Connect's JSON" },
  { value: "offsets", label: "Consumer offsets" },
];

const EXAMPLES = [
  ["timeout", "a plain word is searched for in the key, the value and the headers"],
  ['"is not null"', "quotes make any text a search"],
  ['key starts with "eu-"', "also =, !=, contains and ends with"],
  ["value.user.id = 7 and value.total > 99.5", "fields of JSON; combine with and, or, not and parentheses"],
  ['header source = "web"', "a header; also: header retry exists"],
  ["value is null", "tombstones"],
  ['value matches "card-\\d{4}"', "a regular expression, which is far slower"],
];

/**
 * @param {View} view
 * @param {boolean} hasSchemas Whether records are decoded unless the address says otherwise.
 * @param {() => void} onSubmit
 */
export function searchForm(view, hasSchemas, onSubmit) {
  const { params } = view;
  const start = select(STARTS);
  const implied = ["offset", "time"].find((name) => params.has(name)) ?? "newest";
  start.value = STARTS.find(({ value }) => value === params.get("start"))?.value ?? implied;
  const offset = input({ type: "number", min: 0, max: Number.MAX_SAFE_INTEGER, required: true });
  offset.value = params.get("offset") ?? "0";
  const time = input({ type: "datetime-local", step: "any", min: "1970-01-02T00:00", required: true });
  time.value = localTime(Number(params.get("time") ?? Math.floor(Date.now() / 60_000 - 60) * 60_000));
  const partitions = input({ placeholder: "All", pattern: "\\s*\\d{1,9}([,\\s]+\\d{1,9})*[,\\s]*" });
  partitions.title = "Numbers with commas, such as 0, 2";
  partitions.value = params.get("partitions") ?? params.get("partition") ?? "";
  const filter = input({ class: "mono", placeholder: "A word to find, or value.user.id = 7" });
  filter.value = params.get("filter") ?? "";
  const uncommitted = checkbox("Include aborted and open transactions", { checked: params.has("uncommitted") });
  const decoding = decodingChoices(view, hasSchemas);
  const positions = [
    { name: "offset", control: offset, element: field("Offset", offset) },
    { name: "time", control: time, element: field("Time", time) },
  ];

  function showPosition() {
    for (const { name, control, element } of positions) element.hidden = control.disabled = start.value !== name;
  }

  const submit = button("Search", () => {}, { kind: "primary", icon: "search" });
  submit.setAttribute("type", "submit");
  const options = h("div", { class: "records-choices" }, decoding.elements, uncommitted.element);
  const element = h(
    "form",
    { class: "records-form", role: "search", "aria-label": "Records" },
    h(
      "div",
      { class: "records-fields" },
      field("Show", start),
      positions.map((position) => position.element),
      h("div", { class: "records-partitions" }, field("Partitions", partitions)),
      h("div", { class: "records-filter" }, field("Filter", filter)),
      submit,
    ),
    h("div", { class: "records-options small" }, filterHelp(), options),
  );
  element.addEventListener("submit", (event) => {
    event.preventDefault();
    onSubmit();
  });
  start.addEventListener("change", () => {
    showPosition();
    element.requestSubmit();
  });
  options.addEventListener("change", () => element.requestSubmit());
  showPosition();

  /**
   * Writes the form to the address, and returns its choices. A live tail has the start "end".
   * @returns {{search: Search, decoding: Decoding}}
   */
  function commit() {
    const { isStandard, ...formats } = decoding.commit();
    const search = {
      start: start.value === "live" ? "end" : start.value,
      offset: offset.disabled ? undefined : Number(offset.value),
      timestamp_ms: time.disabled ? undefined : new Date(time.value).getTime(),
      partitions: partitions.value.match(/\d+/g)?.map(Number),
      filter: filter.value.trim() === "" ? undefined : filter.value,
      isolation: uncommitted.input.checked ? "read_uncommitted" : undefined,
      ...formats,
    };
    view.setParams({
      start: start.value === "newest" ? null : start.value,
      offset: search.offset?.toString() ?? null,
      time: search.timestamp_ms?.toString() ?? null,
      partition: null,
      partitions: search.partitions?.join(",") ?? null,
      filter: search.filter ?? null,
      uncommitted: search.isolation ? "1" : null,
    });
    return { search, decoding: { ...formats, isStandard } };
  }

  return { element, commit };
}

/**
 * Returns the controls that choose how keys and values are decoded and shown.
 * @param {View} view
 * @param {boolean} hasSchemas
 */
function decodingChoices(view, hasSchemas) {
  const { params } = view;
  const decode = checkbox("Decode by schema");
  decode.input.checked = params.has("decode") ? params.get("decode") === "1" : hasSchemas;
  const standard = checkbox("Standard notation", { checked: params.get("notation") === "standard" });
  standard.element.title = "Decimals, dates and times appear as the types in which they are stored.";
  const [key, value] = ["key_as", "value_as"].map((name) => {
    // A format that the address names stays a choice, so that the page says that it does not exist.
    const chosen = params.get(name) ?? "";
    return select(FORMATS.some((known) => known.value === chosen) ? FORMATS : [...FORMATS, chosen], { value: chosen });
  });

  /** @returns {Decoding} */
  function commit() {
    const [decodes, isStandard] = [decode.input.checked, standard.input.checked];
    const formats = { key_as: key.value || undefined, value_as: value.value || undefined };
    const notation = isStandard ? "standard" : null;
    view.setParams({ decode: decodes === hasSchemas ? null : Number(decodes), ...formats, notation });
    return { decode: decodes || undefined, ...formats, isStandard };
  }

  return { elements: [field("Keys as", key), field("Values as", value), decode.element, standard.element], commit };
}

function filterHelp() {
  const rows = EXAMPLES.map(([example, meaning]) => [h("dt", { class: "mono" }, example), h("dd", null, meaning)]);
  return h("details", { class: "records-help" }, h("summary", null, "Filter examples"), h("dl", null, rows));
}

/**
 * Returns a time as the value of an input for local times; "" if there is no such time.
 * @param {number} ms
 */
function localTime(ms) {
  return new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toJSON()?.slice(0, -1) ?? "";
}
