// The dialog that sets the quotas of one entity.

/** @import { View } from "../../kit/index.js" */
/** @import { Entity, Quotas } from "./limits.js" */
import { field, fill, formDialog, h, input, select, toast } from "../../kit/index.js";
import { entityText, KINDS } from "./limits.js";

/** The only quota of addresses, which users and client ids cannot have. */
const ADDRESS_KEY = "connection_creation_rate";

/** The largest page of a list in the API, and the longest text that it searches for. */
const [PAGE_ITEMS_MAX, SEARCH_LENGTH_MAX] = [500, 256];

/** The components of an entity that the form offers. */
const SCOPES = [
  { value: "user", label: "A user" },
  { value: "client_id", label: "A client id" },
  { value: "user,client_id", label: "A user with a client id" },
  { value: "ip", label: "An IP address" },
];

/**
 * Returns whether quotas were set.
 * @param {View} view
 * @param {Quotas | null} existing The quotas to change, or null to ask for the entity.
 */
export function editQuotas(view, existing) {
  const limits = KINDS.map((kind) => {
    const value = existing?.limits[kind.key];
    const text = typeof value === "number" ? String(value / kind.scale) : "";
    const control = input({ type: "number", min: 0, step: "any", placeholder: "no limit", value: text });
    return { ...kind, control, initial: control.value, element: field(kind.title, control, kind.unit) };
  });
  const chooser = entityChooser();
  const entity = () => existing?.entity ?? chooser.entity();
  const isAddress = () => entity().default_ip || entity().ip !== null;
  const shown = () => limits.filter(({ key }) => (key === ADDRESS_KEY) === isAddress());
  const limitFields = h("div", { class: "security-fields" });
  const showLimits = () => fill(limitFields, shown().map(({ element }) => element));
  chooser.scope.addEventListener("change", showLimits);
  showLimits();

  const onSubmit = async () => {
    const edited = shown().filter(({ control, initial }) => control.value !== initial);
    if (existing && edited.length === 0) return;
    const changes = Object.fromEntries(edited.map(({ key, scale, control }) => [key, limitOf(control, scale)]));
    // The API replaces all limits, and another user may have changed some since the list was loaded.
    const stored = existing && (await storedLimits(view, existing.entity));
    const quotas = { entity: entity(), limits: { ...stored, ...changes } };
    await view.put("/security/quotas", quotas, { only_new: !existing });
    toast("Saved the quotas.");
  };
  return formDialog(
    { title: existing ? "Edit quotas" : "Set quotas", submit: "Save quotas", onSubmit },
    existing ? h("strong", { class: "break" }, entityText(existing.entity)) : chooser.fields,
    limitFields,
  );
}

/**
 * Returns the limit in a field, or null if the field is empty.
 * @param {HTMLInputElement} control
 * @param {number} scale
 */
function limitOf(control, scale) {
  if (control.value === "") return null;
  return scale > 1 ? Math.round(control.valueAsNumber * scale) : control.valueAsNumber;
}

/**
 * Loads the limits that an entity has at present.
 * @param {View} view
 * @param {Entity} entity
 * @returns {Promise<Quotas["limits"]>}
 */
async function storedLimits(view, entity) {
  const name = entity.user ?? entity.client_id ?? entity.ip ?? "default";
  const search = name.length <= SEARCH_LENGTH_MAX ? name : null;
  for (let offset = 0; ; offset += PAGE_ITEMS_MAX) {
    /** @type {{total: number, quotas: Quotas[]}} */
    const page = await view.get("/security/quotas", { search, offset, limit: PAGE_ITEMS_MAX });
    const found = page.quotas.find((each) => JSON.stringify(each.entity) === JSON.stringify(entity));
    if (found || offset + PAGE_ITEMS_MAX >= page.total) return found?.limits ?? {};
  }
}

function entityChooser() {
  const scope = select(SCOPES);
  /**
   * @param {string} label
   * @param {string} noun
   */
  const component = (label, noun) => {
    const control = input({ placeholder: `each ${noun}` });
    return { control, element: field(label, control, `Leave it empty for each ${noun} without a quota of its own.`) };
  };
  const components = {
    user: component("User", "user"),
    client_id: component("Client id", "client id"),
    ip: component("IP address", "address"),
  };
  /** @param {string} key */
  const isChosen = (key) => scope.value.split(",").includes(key);
  const names = h("div", { class: "stack" });
  const showNames = () => fill(names, Object.entries(components).map(([key, { element }]) => isChosen(key) && element));
  scope.addEventListener("change", showNames);
  showNames();

  /** @param {keyof typeof components} key */
  const name = (key) => (isChosen(key) && components[key].control.value.trim()) || null;
  /** @param {keyof typeof components} key */
  const isDefault = (key) => isChosen(key) && name(key) === null;
  /** @returns {Entity} */
  const entity = () => ({
    user: name("user")?.replace(/^User:/, "") ?? null,
    default_user: isDefault("user"),
    client_id: name("client_id"),
    default_client_id: isDefault("client_id"),
    ip: name("ip"),
    default_ip: isDefault("ip"),
  });
  return { scope, entity, fields: [field("Applies to", scope), names] };
}
