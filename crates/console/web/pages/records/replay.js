// The dialog that writes records again.

import { checkbox, field, fill, format, formDialog, h, input, notice, toast } from "../../kit/index.js";
import { PAGE_RECORDS_MAX, recordsPath } from "./api.js";

/** @import { Topic, TopicRecord } from "./api.js" */

/**
 * Returns whether records were written to the topic itself.
 * @param {Topic} topic
 * @param {TopicRecord[]} places
 */
export async function replayDialog(topic, places) {
  if (places.length > PAGE_RECORDS_MAX) throw new Error(`Select at most ${PAGE_RECORDS_MAX} records to replay.`);
  const count = format.plural(places.length, "record");
  const partitions = checkbox("Keep partition numbers", { checked: true });
  const timestamps = checkbox("Keep timestamps");
  const target = input({ value: topic.name, required: true });
  target.addEventListener("input", () => (partitions.input.checked = target.value.trim() === topic.name));
  const warning = h("div", { role: "status" });
  let checks = 0;

  async function checkRetention() {
    const thisCheck = ++checks;
    const text = timestamps.input.checked && (await retentionWarning(topic, target.value.trim(), places));
    if (thisCheck === checks) fill(warning, text && notice("warn", text));
  }
  timestamps.input.addEventListener("change", checkRetention);
  target.addEventListener("input", checkRetention);

  async function onSubmit() {
    await topic.view.post(`${recordsPath(topic)}/replay`, {
      records: places.map(({ partition, offset }) => ({ partition, offset })),
      target_topic: target.value.trim(),
      keep_partitions: partitions.input.checked,
      keep_timestamps: timestamps.input.checked,
    });
    toast(`Replayed ${count} to ${target.value.trim()}.`);
  }

  const isDone = await formDialog(
    { title: `Replay ${count}`, submit: "Replay", onSubmit },
    h("p", null, "Keys, values and headers are written again byte for byte. Consumers get them as new records."),
    field("To topic", target),
    partitions.element,
    timestamps.element,
    h("p", { class: "muted small" }, "Without these, the key chooses the partition, and the time is the current one."),
    warning,
  );
  return isDone && target.value.trim() === topic.name;
}

/**
 * Returns a warning if the retention of a topic has passed for the timestamps of some records.
 * @param {Topic} topic
 * @param {string} target
 * @param {TopicRecord[]} records
 */
async function retentionWarning({ view }, target, records) {
  /** @type {{name: string, value: string | null}[]} */
  let settings;
  try {
    settings = (await view.get(`/topics/${encodeURIComponent(target)}/settings`)).settings;
  } catch {
    return "The retention of this topic is unknown. It may delete records with old timestamps at once.";
  }
  const setting = (/** @type {string} */ name) => settings.find((each) => each.name === name)?.value ?? "";
  const retentionMs = Number(setting("retention.ms"));
  const deletesByTimestamp = setting("cleanup.policy").includes("delete") && retentionMs >= 0
    && setting("message.timestamp.type") !== "LogAppendTime";
  const expired = records.filter(({ timestamp_ms: time }) => time !== null && time < Date.now() - retentionMs).length;
  if (!deletesByTimestamp || expired === 0) return null;
  return `${target} keeps records for ${format.duration(retentionMs)}. Retention may delete the copies of `
    + `${format.plural(expired, "older record")} before a consumer reads them.`;
}
