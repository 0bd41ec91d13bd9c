// The API writes the text in a key as a quoted string of Go. That is unreadable for the most common binary key, a UUID,
// and differs from the base64 in which it writes the bytes in a row.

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

const uuidForm = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;
const base64Form = /^(?:[a-z\d+/]{4})*(?:[a-z\d+/]{2}==|[a-z\d+/]{3}=|(?=\d*\D)[a-z\d+/]{8})$/i; // a short word or a number is meant as it is

// binaryKey turns each part of a typed key that is a UUID or base64 into its bytes. It leaves parts in quotes alone.
export const binaryKey = (key) => key.replace(/"(?:[^"\\]|\\.)*"|[^\s,"]+/g, (part) => {
  if (uuidForm.test(part)) return `"${part.replaceAll('-', '').replace(/../g, '\\x$&')}"`;
  if (base64Form.test(part)) return `"${[...atob(part)].map((c) => `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`).join('')}"`;
  return part;
});
