// Helpers that build and format elements. Strings only ever become text nodes, so a key or value cannot inject markup.

export const byId = id => document.getElementById(id);

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value != null) element.setAttribute(name, value);
  }
  element.append(...children.flat(Infinity).filter(child => child != null && child !== false));
  return element;
}

// el('p.empty', {title: 'x'}, 'text') creates an element. The attributes are optional.
export function el(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  return fill(document.createElement(tag), {class: classes.join(' ') || null, ...attributes}, children);
}

export const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

// show gives an element new children. It changes only the nodes that differ, so that the user's selection outlasts an update.
export function show(element, ...children) {
  patchChildren(element, fill(element.cloneNode(false), {}, children));
}

function patchChildren(element, next) {
  const old = [...element.childNodes], wanted = [...next.childNodes];
  wanted.forEach((node, i) => old[i] ? patch(old[i], node) : element.append(node));
  old.slice(wanted.length).forEach(node => node.remove());
}

function patch(node, next) {
  if (node.isEqualNode(next)) return;
  if (node.nodeName !== next.nodeName || node.nodeType === Node.TEXT_NODE) {
    node.replaceWith(next);
    return;
  }
  for (const name of node.getAttributeNames()) {
    if (!next.hasAttribute(name) && name !== 'open') node.removeAttribute(name); // the user opens a details element
  }
  for (const {name, value} of next.attributes) {
    if (name === 'style') node.style.cssText = value; // the Content-Security-Policy forbids setting this attribute
    else node.setAttribute(name, value);
  }
  patchChildren(node, next);
}

const whole = new Intl.NumberFormat('en-US', {maximumFractionDigits: 0});
const missing = () => el('span.muted', {title: 'unknown'}, '–');

// Each number keeps its exact value, and the JSON field that it came from, in attributes.
const number = format => (value, field) => value == null ? missing() : el('data', {value, 'data-field': field}, format(value));

export const count = number(whole.format);
export const rate = number(value => value > 0 && value < 10 ? value.toFixed(1) : whole.format(value));
export const percent = number(value => whole.format(value * 100) + '%');
export const bytes = number(value => {
  const unit = Math.min(Math.floor(Math.log2(value || 1) / 10), 4);
  return (value / 1024 ** unit).toFixed(unit ? 1 : 0) + ' ' + ['B', 'KiB', 'MiB', 'GiB', 'TiB'][unit];
});

// duration formats seconds in their two largest units, without a sign.
export const duration = number(value => {
  const s = Math.floor(Math.abs(value)), m = Math.floor(s / 60), h = Math.floor(m / 60), d = Math.floor(h / 24);
  return d ? `${whole.format(d)}d ${h % 24}h` : h ? `${h}h ${m % 60}m` : m ? `${m}m ${s % 60}s` : `${s}s`;
});

// delay formats how far a watermark is behind the clock.
export const delay = (seconds, field) => [duration(seconds, field), seconds <= -1 && ' ahead'];

// time formats an RFC 3339 time in UTC. part is 'date', 'clock' or undefined for both.
export function time(text, field, part) {
  const [, date, clock] = /^(.+)T(\d\d:\d\d:\d\d)/.exec(text ?? '') ?? [];
  if (!date) return el('span.muted', text || 'none');
  return el('time', {datetime: text, title: text, 'data-field': field}, {date, clock}[part] ?? `${date} ${clock}`);
}

export const text = value => value === '' ? el('span.muted', 'empty') : el('span.text', value);

export function share(value, field, tone) {
  const filled = el('i');
  filled.style.width = `${(value ?? 0) * 100}%`;
  return el(`span.share.${tone}`, el('span.bar', filled), percent(value, field));
}

// table takes column titles, where a leading '>' aligns a column to the right, and rows of cells.
export function table(columns, rows) {
  const cell = (tag, i, content) => el(columns[i].startsWith('>') ? `${tag}.right` : tag, content);
  return el('table',
    el('thead', el('tr', columns.map((title, i) => cell('th', i, title.replace('>', ''))))),
    el('tbody', rows.map(row => el('tr', row.map((content, i) => cell('td', i, content))))));
}

export const empty = (title, ...hint) => el('p.empty', el('strong', title), hint);
export const notice = (tone, title, ...message) => el(`div.notice.${tone}`, title && el('strong', title), message);
export const plural = (n, noun) => n === 1 ? noun : noun + 's';
