// Numbers, times and JSON as text. A missing value is a dash.

/** @typedef {number | null | undefined} Amount */

const MISSING = "–";
const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
const COUNT_UNITS = ["", "k", "M", "G", "T", "P", "E"];
/** @type {[number, string][]} */
const TIME_UNITS = [[86_400_000, "d"], [3_600_000, "h"], [60_000, "min"], [1000, "s"]];
/** Deeper JSON is not indented, because the indentation would grow with the square of the depth. */
const JSON_DEPTH_MAX = 64;
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
const GROUPED = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });

/** Formats a size: "1.5 MiB". */
export const bytes = orMissing((amount) => scaled(amount, 1024, BYTE_UNITS).join(" "));

/** Formats bytes per second: "1.5 MiB/s". */
export const byteRate = orMissing((amount) => `${bytes(amount)}/s`);

/** Formats a number in few characters: "1.2M". */
export const compact = orMissing((amount) => scaled(amount, 1000, COUNT_UNITS).join(""));

/** Formats events per second: "1.2k/s". */
export const rate = orMissing((amount) => `${compact(amount)}/s`);

/** Formats a whole number with all its digits: "1,234,567". */
export const count = orMissing((amount) => GROUPED.format(amount));

/** Formats a fraction: "42 %". */
export const percent = orMissing((fraction) => `${Number((100 * fraction).toFixed(fraction < 0.1 ? 1 : 0))} %`);

/** Formats milliseconds with their two largest units: "3 min 20 s". */
export const duration = orMissing((ms) => (ms < 0 ? "-" : "") + timeParts(Math.abs(ms)).join(" "));

/** Formats a time in the local zone: "2026-12-28 07:01:02". */
export const dateTime = orNumber((date) => `${day(date)} ${timeOfDay(date)}`);

/** Formats a time in the local zone: "2026-12-28 07:01:02.345". */
export const instant = orNumber((date) => `${day(date)} ${timeOfDay(date)}.${pad(date.getMilliseconds(), 3)}`);

/** Formats the time of day in the local zone: "07:01:02". */
export const clock = orNumber(timeOfDay);

/** Formats a time relative to the present: "3 min ago". */
export const ago = orMissing((ms) => {
  const age = Date.now() - ms;
  if (Math.abs(age) < 10_000) return "just now";
  return age > 0 ? `${timeParts(age)[0]} ago` : `in ${timeParts(-age)[0]}`;
});

/**
 * Formats a number with its noun: "3 topics".
 * @param {Amount} amount
 * @param {string} one
 * @param {string} [many]
 */
export function plural(amount, one, many = `${one}s`) {
  return `${count(amount)} ${amount === 1 ? one : many}`;
}

/**
 * Splits JSON into its tokens, or returns null if the text is not JSON. An empty object or array is
 * one token.
 * @param {string} text
 * @returns {string[] | null}
 */
export function jsonTokens(text) {
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  return text.match(JSON_TOKEN);
}

/**
 * Indents JSON, or returns null if the text is not JSON. Only white space changes, so large
 * numbers, escapes and repeated keys stay as they were written.
 * @param {string} text
 */
export function json(text) {
  const tokens = jsonTokens(text);
  if (tokens === null) return null;
  let depth = 0;
  let indented = "";
  const newLine = () => `\n${"  ".repeat(depth)}`;
  for (const token of tokens) {
    if (token === "{" || token === "[") {
      if (++depth > JSON_DEPTH_MAX) return text;
      indented += token + newLine();
    } else if (token === "}" || token === "]") {
      depth--;
      indented += newLine() + token;
    } else if (token === ",") indented += token + newLine();
    else indented += token === ":" ? ": " : token;
  }
  return indented;
}

/**
 * @param {(amount: number) => string} formatter
 * @returns {(amount: Amount) => string}
 */
function orMissing(formatter) {
  return (amount) => (typeof amount === "number" && Number.isFinite(amount) ? formatter(amount) : MISSING);
}

/**
 * A producer can set any timestamp. One that is beyond the range of dates is shown as a number.
 * @param {(date: Date) => string} formatter
 */
function orNumber(formatter) {
  return orMissing((ms) => (Number.isNaN(new Date(ms).getTime()) ? String(ms) : formatter(new Date(ms))));
}

/**
 * @param {number} amount
 * @param {number} base
 * @param {string[]} units
 */
function scaled(amount, base, units) {
  let unit = 0;
  while (Math.abs(amount) / base ** unit >= base - 0.5 && unit < units.length - 1) unit++;
  const value = amount / base ** unit;
  const size = Math.abs(value);
  return [Number(value.toFixed(size >= 100 ? 0 : size >= 1 ? 1 : 2)), units[unit]];
}

/** @param {number} ms */
function timeParts(ms) {
  if (ms < 1000) return [`${Number(ms.toFixed(ms < 10 ? 2 : 0))} ms`];
  if (ms < 10_000) return [`${Number((ms / 1000).toFixed(1))} s`];
  const first = TIME_UNITS.findIndex(([size]) => ms >= size);
  const units = TIME_UNITS.slice(first, first + 2);
  const amounts = units.map(([size], index) => Math.floor((index === 0 ? ms : ms % units[0][0]) / size));
  return units.flatMap(([, name], index) => (amounts[index] > 0 ? [`${count(amounts[index])} ${name}`] : []));
}

/** @param {Date} date */
function day(date) {
  return `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())}`;
}

/** @param {Date} date */
function timeOfDay(date) {
  return `${pad(date.getHours())}:${pad(date.getMinutes())}:${pad(date.getSeconds())}`;
}

/** @param {number} value */
function pad(value, digits = 2) {
  return String(value).padStart(digits, "0");
}
