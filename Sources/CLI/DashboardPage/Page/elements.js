// The parts that all views are made of. Text from the cluster is always inserted as text, never as markup.

export const get = id => document.getElementById(id);

// Text from programs, without the terminal's escape sequences. Other control characters are spelt out.
/* eslint-disable no-control-regex */
export const legible = part => typeof part !== "string" ? part
  : part.replace(/\x1b\[[\d;?]*[A-Za-z]|\x1b\][^\x07\x1b]*(\x07|\x1b\\)/g, "")
    .replace(/[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]/g, letter => `\\x${letter.charCodeAt(0).toString(16).padStart(2, "0")}`);
/* eslint-enable no-control-regex */

export function element(name, properties, ...children) {
  const node = Object.assign(document.createElement(name), properties);
  node.append(...children.map(legible));
  return node;
}

export const box = (className, ...children) => element("div", {className}, ...children);
export const button = (text, onclick, className = "") => element("button", {type: "button", className, onclick}, text);
// Screen readers get the row's subject too.
export const rowButton = (text, subject, onclick) => Object.assign(button(text, onclick), {ariaLabel: `${text} ${subject}`});
export const link = (text, href, className = "") => element("a", {href, className}, text);
export const count = (number, noun) => `${number} ${noun}${number === 1 ? "" : "s"}`;

// Skips unchanged text, because screen readers announce every update.
export function put(node, text) {
  const shown = legible(text);
  if (node.textContent !== shown) node.textContent = shown;
}

// A view's heading, which gets the focus when the view opens.
export const heading = (title, ...controls) =>
  box("heading", element("h1", {tabIndex: -1}, title), box("controls", ...controls));

export const section = (title, controls, ...children) => element("section", {ariaLabel: title},
  box("heading", element("h2", {}, title), box("controls", ...controls)), ...children);

// Makes the children of `parent` match `items`. Existing children stay, with their focus and animations.
export function match(parent, items, key, create, update) {
  const former = parent.byKey ?? new Map(), kept = new Map();
  for (const item of items) kept.set(key(item), former.get(key(item)) ?? create(item));
  for (const [id, node] of former) if (!kept.has(id)) node.remove();
  let next = parent.firstChild;
  for (const item of items) {
    const node = kept.get(key(item));
    if (node === next) next = next.nextSibling; else parent.insertBefore(node, next);
    update(node, item);
  }
  parent.byKey = kept;
}

// A table whose `show(rows)` updates it in place. A column has a `title` and either `text` (with optional `href`,
// `mood` and `stack`) or `parts`, which returns elements; those are replaced when their text changes.
export function table(columns, empty, key = row => row.ID) {
  // The phone layout changes `display`, which drops the implicit roles.
  const body = element("tbody", {role: "rowgroup"}), none = element("p", {className: "none", hidden: true}, empty);
  const titles = columns.map(column => element("th", {scope: "col", role: "columnheader"}, column.title));
  const grid = element("table", {role: "table"},
    element("thead", {role: "rowgroup"}, element("tr", {role: "row"}, ...titles)), body);
  const create = () => element("tr", {role: "row"}, ...columns.map(column => {
    const cell = element("td", {role: "cell"}, ...column.href ? [link("", "")] : []);
    cell.dataset.title = column.title;
    if (column.isLong) cell.dataset.long = "";
    return cell;
  }));
  const update = (line, row) => columns.forEach((column, index) => {
    const cell = line.children[index];
    if (column.parts) {
      const parts = column.parts(row), text = parts.map(part => part.textContent ?? part).join("");
      if (cell.textContent !== text) cell.replaceChildren(...parts);
      return;
    }
    put(column.href ? cell.firstChild : cell, column.text(row) || "");
    if (column.href && cell.firstChild.hash !== column.href(row)) cell.firstChild.href = column.href(row);
    if (column.mood && cell.className !== (column.mood(row) || "")) cell.className = column.mood(row) || "";
    if (column.stack && cell.textContent) paint(cell.firstChild, column.stack(row)).className = "stack";
  });
  return Object.assign(box("card table", grid, none), {show(rows) {
    match(body, rows, key, create, update);
    // An empty column needs no title.
    const isFilled = index => [...body.children].some(line => line.children[index].textContent);
    titles.forEach((title, index) => put(title, isFilled(index) ? columns[index].title : ""));
    [grid.hidden, none.hidden] = [!rows.length, rows.length > 0];
  }});
}

export const field = (title, name) => ({title, text: row => row[name]});
export const longField = (title, name) => ({title, isLong: true, text: row => row[name]});

// Label and value pairs, whose `show` leaves out those without a value.
export function facts() {
  const list = element("dl", {className: "facts"});
  return Object.assign(list, {show: pairs => match(list, pairs.filter(pair => pair[1]), pair => pair[0],
    pair => box("", element("dt", {}, pair[0]), element("dd")), (node, pair) => put(node.lastChild, pair[1]))});
}

// The first list has the hues that differ most. Red and green are missing, because they tell the state.
const hueLists = [[255, 210, 80, 315], [285, 350, 55, 232]], huesByName = new Map();

// A name's hue follows from its hash, unless another name has that one.
export function hueOf(name) {
  if (name && !huesByName.has(name)) {
    const hash = [...name].reduce((sum, letter) => (sum * 31 + letter.codePointAt(0)) % 65521, 0);
    const order = hueLists.flatMap(hues => hues.map((_, step) => hues[(hash + step) % hues.length]));
    const used = new Set(huesByName.values());
    huesByName.set(name, order.find(hue => !used.has(hue)) ?? order[hash % order.length]);
  }
  return huesByName.get(name) ?? hueLists[0][0];
}

// Gives a node the colour of a stack or a service; grey without a name.
export function paint(node, name) {
  if (node.painted === name) return node;
  node.painted = name;
  node.style.setProperty("--hue", hueOf(name));
  node.style.setProperty("--tint", name ? 1 : 0.2);
  return node;
}

// The time of day, with the date if it is not today.
export function clock(time, options = {}) {
  const date = new Date(time), isToday = date.toDateString() === new Date().toDateString();
  const day = isToday ? "" : date.toLocaleDateString([], {month: "short", day: "numeric"}) + " ";
  return day + date.toLocaleTimeString([], {hourCycle: "h23", ...options});
}

// A global service's task is named by its node's ID. This puts the node's name there.
export const taskName = (name, node) => name.replace(/\.[a-z\d]{25}$/, id => node ? `.${node}` : id);

// Quotes the words as a POSIX shell needs them.
export const command = (...words) => ["swarmctl", ...words].map(word =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${String(word).replaceAll("'", "'\\''")}'`).join(" ");

// The command that does the same as the page. One click selects it.
export const commandLine = (text = "") => element("code", {className: "command", title: "The same in a terminal"}, text);

export function say(text, mood = "bad") {
  put(get("notice-text"), text);
  get("notice").className = mood;
  get("notice").hidden = !text;
}
