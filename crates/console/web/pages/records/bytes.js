// Keys and values as bytes, hexadecimal digits and visible text.

/** @import { Field } from "./api.js" */

const HEX_ROW_BYTES = 16;

/** @param {Field} field */
export function bytesOf(field) {
  if (field.text !== undefined) return new TextEncoder().encode(field.text);
  return Uint8Array.from(atob(field.base64 ?? ""), (character) => character.charCodeAt(0));
}

/**
 * Returns bytes as "00 ff 10".
 * @param {Uint8Array} bytes
 */
export function toHex(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

/**
 * Returns lines with a position, sixteen bytes and their ASCII characters.
 * @param {Uint8Array} bytes
 */
export function hexDump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += HEX_ROW_BYTES) {
    const row = bytes.subarray(at, at + HEX_ROW_BYTES);
    const ascii = String.fromCharCode(...row.map((byte) => (byte >= 32 && byte < 127 ? byte : 46)));
    lines.push(`${at.toString(16).padStart(6, "0")}  ${toHex(row).padEnd(3 * HEX_ROW_BYTES)} ${ascii}`);
  }
  return lines.join("\n");
}

/**
 * Converts hexadecimal digits, with any white space, to Base64. Returns null for other text.
 * @param {string} text
 */
export function hexToBase64(text) {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) return null;
  return btoa(digits.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16))));
}

/**
 * Writes control characters as escapes, and also those that would hide or reorder the text around them.
 * @param {string} text
 */
export function visible(text) {
  return text.replace(/(?![\t\n]|\r\n)[\p{Cc}\p{Bidi_Control}\ufeff]/gu, unicodeEscape);
}

/**
 * Returns a character of the basic plane as JSON escapes it.
 * @param {string} character
 */
export function unicodeEscape(character) {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/**
 * Returns the UTF-8 of a text in Base64.
 * @param {string} text
 */
export function textToBase64(text) {
  return btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));
}
