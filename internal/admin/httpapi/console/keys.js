// The API writes the text in a key as a quoted string of Go. That is unreadable for the most common binary key, a UUID.

const quoted = /"(?:[^"\\]|\\.)*"/g;
const letters = { a: 7, b: 8, t: 9, n: 10, v: 11, f: 12, r: 13 };

function bytesOf(text) {
  const utf8 = (character) => [...new TextEncoder().encode(character)];
  return [...text.slice(1, -1).matchAll(/\\x(..)|\\u(.{4})|\\U(.{8})|\\(.)|./gsu)].flatMap(([all, byte, short, long, letter]) => {
    if (byte) return parseInt(byte, 16);
    if (short || long) return utf8(String.fromCodePoint(parseInt(short ?? long, 16)));
    return letters[letter] ?? utf8(letter ?? all);
  });
}

// readableKey shows each part of a key that consists of 16 bytes which are no text as a UUID.
export const readableKey = (key) => key.replace(quoted, (part) => {
  const bytes = bytesOf(part);
  if (bytes.length !== 16 || !part.replaceAll('\\\\', '').includes('\\x')) return part;
  return bytes.map((b) => b.toString(16).padStart(2, '0')).join('').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
});

// binaryKey turns each UUID in a key that was typed into its 16 bytes, unless it is in quotes.
export const binaryKey = (key) => key.replace(/"(?:[^"\\]|\\.)*"|(?<=^|,)\s*([\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})\s*(?=,|$)/gi,
  (all, uuid) => (uuid ? `"${uuid.replaceAll('-', '').replace(/../g, '\\x$&')}"` : all));
