// Keys, prefixes and values are bytes. They are passed around as strings with one character per
// byte, as atob() returns them. These functions convert them to and from text.

export const MAX_SHOWN_BYTES = 4096;
const MAX_NAME_CHARACTERS = 200;

// An ASCII byte or an invalid one, unless a whole UTF-8 sequence begins there.
const CHARACTER = new RegExp(["[\xc2-\xdf]", "\xe0[\xa0-\xbf]", "[\xe1-\xec\xee\xef][\x80-\xbf]",
  "\xed[\x80-\x9f]", "\xf0[\x90-\xbf][\x80-\xbf]", "[\xf1-\xf3][\x80-\xbf]{2}",
  "\xf4[\x80-\x8f][\x80-\xbf]"].map((start) => `${start}[\x80-\xbf]|`).join("") + "[^]", "g");
const HIDDEN = /[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\u2060-\u2065\ufeff\ufff9-\ufffb]/u;
/** @type {Record<string, string>} */
const SHORT_ESCAPES = {
  "\n": "\\n", "\r": "\\r", "\t": "\\t", "\x07": "\\a", "\b": "\\b", '"': '\\"', "\\": "\\\\",
};

/** @type {(bytes: Uint8Array) => string} */
export const binaryOf = (bytes) => Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
/** @type {(text: string) => string} */
export const utf8 = (text) => binaryOf(new TextEncoder().encode(text));

// The API sends a member as `name`, or as `name_base64` if it is not UTF-8.
/** @type {(object: Record<string, any>, name: string) => string} */
export const bytesOf = (object, name) =>
  (name in object ? utf8(object[name]) : atob(object[`${name}_base64`]));

// Escapes bytes as the server's quote() does, except for the characters in `kept`.
/** @type {(bytes: string, kept: string) => string} */
function escapeAll(bytes, kept) {
  /** @type {(byte: string) => string} */
  const hex = (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return bytes.replace(CHARACTER, (part) => {
    if (kept.includes(part)) {
      return part;
    }
    const isValid = part.length > 1 || part < "\x80";
    const character = isValid && decodeURIComponent(part.replace(/[^]/g, hex).replace(/\\x/g, "%"));
    return SHORT_ESCAPES[part] ??
      (isValid && !HIDDEN.test(character) ? character : part.replace(/[^]/g, hex));
  });
}

// The same for the start of a long value.
/** @type {(bytes: string, kept: string) => string} */
export const escaped = (bytes, kept) =>
  escapeAll(bytes.slice(0, MAX_SHOWN_BYTES), kept) + (bytes.length > MAX_SHOWN_BYTES ? "…" : "");

// A key or prefix as text that parseName() reverses. It is in double quotes if it needs escapes.
/** @type {(bytes: string) => string} */
export function formatName(bytes) {
  const plain = escapeAll(bytes, '"\\');
  const needsQuotes = utf8(plain) !== bytes || /^$|^ | $|^".*"$/.test(plain);
  return needsQuotes ? `"${escapeAll(bytes, "")}"` : plain;
}

// The same for the start of a long name.
/** @type {(bytes: string) => string} */
export function shortName(bytes) {
  const name = formatName(bytes);
  return name.length > MAX_NAME_CHARACTERS ? `${name.slice(0, MAX_NAME_CHARACTERS)}…` : name;
}

// Text in double quotes may have the escapes of redis-cli. Other text is taken literally.
/** @type {(text: string) => string} */
export function parseName(text) {
  if (!/^".*"$/s.test(text)) {
    return utf8(text);
  }
  return utf8(text.slice(1, -1)).replace(/\\(?:x([0-9a-fA-F]{2})|([^]))/g, (escape, hex, other) =>
    (hex ? String.fromCharCode(parseInt(hex, 16))
      : Object.keys(SHORT_ESCAPES).find((byte) => SHORT_ESCAPES[byte] === escape) ?? other));
}

// A query string. The values are bytes, and undefined ones are left out.
/** @type {(parameters: Record<string, string>) => string} */
export function queryOf(parameters) {
  /** @type {(byte: string) => string} */
  const encoded = (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return Object.entries(parameters).filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${value.replace(/[^\w.-]/g, encoded)}`).join("&");
}
