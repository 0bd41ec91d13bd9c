// Numbers, times and states as words.

let clockAhead = 0; // milliseconds that the node's clock is ahead of the browser's

export function setClock(date) {
  if (date) clockAhead = Date.parse(date) - Date.now();
}

export const now = () => Date.now() + clockAhead;

// operand quotes a name for the shell, as the last argument of a command. It follows quote.Operand in Go; names have no control characters.
export function operand(name) {
  const word = /^(?!=)[\p{L}\p{Nd}\-_.:/@+,=]+$/u.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;
  return name.startsWith('-') ? `-- ${word}` : word;
}

const plain = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });

export const number = (n) => plain.format(n ?? 0).replaceAll(',', '\u202f');

export const rate = (n) => (n > 0 && n < 10 ? n.toFixed(1) : number(n));

export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? '' : 's'}`;

export const percent = (n) => `${n > 0 && n < 0.1 ? '<0.1' : rate(n)}%`;

export function bytes(n) {
  for (const unit of ['B', 'KiB', 'MiB', 'GiB']) {
    if (n < 1024) return `${n < 9.95 && unit !== 'B' ? n.toFixed(1) : Math.round(n)} ${unit}`;
    n /= 1024;
  }
  return `${n.toFixed(1)} TiB`;
}

// span formats seconds with at most two units.
export function span(seconds) {
  let left = Math.max(0, Math.round(seconds));
  const units = [['d', 86400], ['h', 3600], ['m', 60], ['s', 1]];
  const first = units.findIndex(([, size]) => left >= size);
  if (first < 0) return '0s';
  const parts = units.slice(first, first + 2).map(([name, size]) => {
    const n = Math.floor(left / size);
    left -= n * size;
    return n ? `${n}${name}` : '';
  });
  return parts.join('');
}

// latency formats the seconds of a call.
export const latency = (seconds) => (seconds < 1 ? `${Math.round(seconds * 1000)}ms` : `${seconds.toFixed(2)}s`);

// progress says how far a copy is.
export const progress = (c) => `${Math.floor(100 * c.sent_bytes / c.size_bytes)}% of ${bytes(c.size_bytes)} sent${c.eta_seconds >= 1 ? `, about ${span(c.eta_seconds)} left` : ''}`;

export const since = (time) => span((now() - Date.parse(time)) / 1000);

// clock formats a time, with the day if it was not today.
export function clock(time) {
  const at = new Date(time);
  if (at.toDateString() === new Date(now()).toDateString()) return at.toLocaleTimeString('en-GB');
  return at.toLocaleString('en-GB', { day: 'numeric', month: 'short', hour: '2-digit', minute: '2-digit' });
}

export const words = (kind) => kind.replaceAll('_', ' ');
