// Text from the cluster is always inserted as text, never as markup.
"use strict";
const lookMilliseconds = 2000, silentMilliseconds = 1000, pastMilliseconds = 3600000;
const answerSeconds = 10, changeSeconds = 60;
const shownEvents = 200, shownCharacters = 200000, overlapMilliseconds = 1000, knownLines = 2000;
const get = id => document.getElementById(id);

function element(name, properties, ...children) {
  const node = Object.assign(document.createElement(name), properties);
  node.append(...children);
  return node;
}

// Skip unchanged text, because screen readers announce every update.
function put(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

function say(text, look = "bad") {
  put(get("notice-text"), text);
  get("notice").className = look;
  get("notice").hidden = !text;
}

// Streams run for hours, so they pass their own abort signal instead of using the timeout.
async function ask(path, options = {}, seconds = answerSeconds) {
  const signal = options.signal ?? AbortSignal.timeout(seconds * 1000);
  const answer = await fetch(path, {...options, signal}).catch(error => {
    if (error.name === "AbortError") throw error;
    if (error.name === "TimeoutError") throw Object.assign(new Error(`No answer within ${seconds} s.`), {isLate: true});
    throw new Error(get("leave").hidden && get("login").hidden
      ? "No answer. If the command has ended, open the link of a new `swarmctl dashboard`."
      : "The dashboard does not answer.");
  });
  if (!answer.ok) {
    const text = (await answer.text()).trim() || answer.statusText;
    throw Object.assign(new Error(text), {isOut: answer.status === 401});
  }
  return answer;
}

// Mark the button as busy: disabling it would drop the keyboard focus.
async function change(button, path, wish, waiting = "The managers have not answered yet.") {
  if (button.ariaBusy === "true") return;
  button.ariaBusy = "true";
  const patience = setTimeout(() => say(waiting, ""), silentMilliseconds);
  try {
    const warnings = await (await ask(path, {method: "POST", body: JSON.stringify(wish)}, changeSeconds)).json();
    say(warnings.join("\n"));
  } catch (error) {
    say(error.isLate ? `${error.message} The change may have been made all the same: look before you try again.` : error.message);
  }
  clearTimeout(patience);
  button.ariaBusy = "false";
  look();
}

// Update rows in place, so that a button does not move just as the user clicks it.
function table(place, columns) {
  // Set ARIA roles explicitly: the phone layout changes `display`, which drops the implicit table roles.
  const rows = new Map(), body = element("tbody", {role: "rowgroup"});
  const titles = columns.map(column => element("th", {scope: "col", role: "columnheader"}, column.title));
  const head = element("thead", {role: "rowgroup"}, element("tr", {role: "row"}, ...titles));
  place.append(element("table", {role: "table"}, head, body));
  return items => {
    const present = new Set(items.map(item => item.ID));
    for (const [id, row] of rows) if (!present.has(id)) { row.node.remove(); rows.delete(id); }
    items.forEach((item, index) => {
      let row = rows.get(item.ID);
      if (!row) {
        row = {node: element("tr", {role: "row"}), item};
        row.cells = columns.map(column => {
          const cell = element("td", {role: "cell"});
          cell.dataset.title = column.title;
          if (column.isLong) cell.dataset.long = column.isProse ? "prose" : "";
          const press = event => column.press(row.item, event.currentTarget);
          const content = column.press ? element("button", {className: column.look || "", onclick: press}) : null;
          if (content) cell.append(content);
          row.node.append(cell);
          return content || cell;
        });
        rows.set(item.ID, row);
      }
      row.item = item;
      columns.forEach((column, place) => {
        const cell = row.cells[place];
        put(cell, column.text(item) || "");
        if (column.label) cell.ariaLabel = column.label(item);
        if (column.mood) cell.className = column.mood(item) || "";
      });
      if (body.children[index] !== row.node) body.insertBefore(row.node, body.children[index] || null);
    });
  };
}

const field = (title, name) => ({title, text: item => item[name]});
const long = (title, name) => ({title, isLong: true, text: item => item[name]});
const updating = item => ["updating", "rollback_started"].includes(item.UpdateState);
const paused = item => ["paused", "rollback_paused"].includes(item.UpdateState);
const roles = {Leader: "Leader", Reachable: "Manager", Unreachable: "Manager, unreachable"};

const showServices = table(get("services"), [
  {title: "Service", isLong: true, text: item => item.Name, look: "name", press: item => visit(item.ID)},
  field("Stack", "Stack"),
  {title: "Tasks", text: item => item.Replicas, mood: item => item.Short ? "bad" : "good"},
  long("Image", "Image"),
  {title: "Update", isLong: true, isProse: true,
    text: item => updating(item) || paused(item) ? item.UpdateMessage || item.UpdateState : "",
    mood: item => paused(item) ? "bad" : "busy"},
  field("CPU", "CPUPerc"), field("Memory", "Memory"), field("Network/s", "NetRate"),
  {title: "Ports", text: item => (item.Ports || "").replaceAll(",", "\n")},
]);

const showNodes = table(get("nodes"), [
  long("Node", "Hostname"),
  {title: "State", text: item => item.StatusText, mood: item => item.Status === "Ready" ? "good" : "bad"},
  {title: "Role", text: item => roles[item.ManagerStatus] || item.ManagerStatus || "Worker"},
  field("Tasks", "Tasks"), field("CPU", "CPUPerc"), field("Memory", "MemUsage"), field("Network/s", "NetRate"),
  field("Availability", "Availability"),
  {title: "", text: item => item.Availability === "Active" ? "Drain" : "Activate",
    label: item => `${item.Availability === "Active" ? "Drain" : "Activate"} ${item.Hostname}`, press: (item, button) => {
    const wanted = item.Availability === "Active" ? "drain" : "active";
    if (wanted === "drain" && !confirm(`Move all tasks away from ${item.Hostname}?`)) return;
    change(button, `nodes/${item.ID}/availability`, {availability: wanted});
  }},
]);

const showTasks = table(get("tasks"), [
  {title: "Task", isLong: true, text: item => item.Name, mood: item => item.DesiredState === "Running" ? "" : "past"},
  field("Node", "Node"),
  {title: "State", text: item => item.CurrentState, mood: item => item.Error ? "bad"
    : item.DesiredState !== "Running" ? "past" : item.CurrentState.startsWith("Running") ? "good" : "busy"},
  {title: "Image", isLong: true, text: item => item.Image, mood: item => item.Outdated ? "past" : ""},
  {title: "Error", isLong: true, isProse: true, text: item => item.Error || item.Note,
    mood: item => item.Error ? "bad" : "busy"},
]);

let services = [], opened = null, isLooking = false, isStale = false, lastLook = 0, nextLook = null;
// Time of the last complete refresh.
let shownAt = null;

// Refresh at most once a second, to limit the load on the managers.
function lookSoon() {
  nextLook ??= setTimeout(() => { nextLook = null; look(); }, Math.max(0, lastLook + 1000 - Date.now()));
}

async function look() {
  if (isLooking) { isStale = true; return; }
  isLooking = true;
  isStale = false;
  try {
    const cluster = await (await ask("cluster")).json();
    get("cluster").hidden = false;
    get("login").hidden = true;
    get("leave").hidden = !cluster.hasLogin;
    services = cluster.services;
    listServices();
    showNodes(cluster.nodes);
    get("troubles").hidden = !cluster.troubles.length;
    get("troubles").replaceChildren(...cluster.troubles.map(text => element("li", {className: "bad"}, text)));
    openFromAddress();
    if (opened) await lookInside(services.find(item => item.ID === opened.id));
    const short = services.filter(item => item.Short).length;
    const up = cluster.nodes.filter(item => item.Status === "Ready").length;
    const parts = [`Nodes up: ${up} of ${cluster.nodes.length}`, `services: ${cluster.services.length}`,
      short && `short of tasks: ${short}`, cluster.troubles.length && `problems of volumes: ${cluster.troubles.length}`,
      ...cluster.gaps];
    summarize(parts.filter(Boolean).join("; "), false);
    shownAt = new Date();
  } catch (error) {
    if (error.isOut) askPassword();
    else summarize((shownAt ? `Old data, from ${shownAt.toLocaleTimeString()}: ` : "") + error.message, true);
  }
  isLooking = false;
  lastLook = Date.now();
  if (isStale) lookSoon();
}

function summarize(text, isOld) {
  put(get("summary"), text);
  get("summary").className = isOld ? "bad" : "";
  get("cluster").classList.toggle("old", isOld);
}

// Reload when the login has expired, to clear the cluster's data from the page.
function askPassword() {
  if (!get("cluster").hidden) return location.reload();
  if (!get("login").hidden) return;
  summarize("", false);
  get("login").hidden = false;
  get("login").password.focus();
}

function listServices() {
  const wanted = get("filter").value.toLowerCase(), isTroubled = item => item.Short || item.AtRisk || paused(item);
  const found = services.filter(item => (!get("troubled").checked || isTroubled(item))
    && [item.Stack, item.Name, item.Image].join(" ").toLowerCase().includes(wanted));
  showServices(found);
  get("services").hidden = !found.length;
  get("none").hidden = found.length > 0 || !services.length;
  get("first").hidden = services.length > 0;
}

async function lookInside(service) {
  const {id} = opened, inside = await (await ask(`services/${id}`)).json();
  if (opened?.id !== id) return;
  put(get("service-state"), [inside.summary, service.UpdateMessage || service.UpdateState].filter(Boolean).join("; "));
  const problems = inside.problems.join("\n");
  if (get("problems").dataset.shown !== problems) {
    get("problems").replaceChildren(...inside.problems.map(text => element("li", {className: "bad"}, text)));
    get("problems").dataset.shown = problems;
  }
  followSpec(service);
  get("rollback").disabled = !service.Former;
  showTasks(inside.tasks);
}

// Update the inputs from the service's spec, except for those that the user has edited.
function followSpec(service) {
  for (const [input, value] of [[get("scale").replicas, service.Scale || ""], [get("image").image, service.Image]]) {
    if (input.value === (input.dataset.known ?? "")) input.value = value;
    input.dataset.known = value;
  }
}

// The URL names the open service, so that it stays open after a reload and "back" closes it.
function visit(id) {
  if (id && id === opened?.id) return get("service").scrollIntoView();
  history.pushState(null, "", id ? `#${id}` : location.pathname);
  openFromAddress();
}

function openFromAddress() {
  const service = services.find(item => item.ID === location.hash.slice(1));
  if (service?.ID === opened?.id) return;
  const place = opened?.place;
  close();
  if (service) open(service); else place?.focus();
}

function open(service) {
  opened = {id: service.ID, end: new AbortController(), place: document.activeElement};
  get("service-name").textContent = service.Name;
  get("service-state").textContent = "…";
  get("scale").hidden = !service.Scale;
  followSpec(service);
  get("service").hidden = false;
  get("service").scrollIntoView();
  get("service-name").focus({preventScroll: true});
  lookInside(service).catch(error => put(get("service-state"), error.message));
  follow(`services/${service.ID}/logs`, "", opened.end.signal, lines => {
    const log = get("log"), isAtEnd = log.scrollTop + log.clientHeight >= log.scrollHeight - 4;
    // Strip ANSI escape sequences, such as colours.
    const text = lines.map(line => line.text).join("").replace(/\x1b\[[\d;?]*[A-Za-z]/g, "");
    log.textContent = (log.textContent + text).slice(-shownCharacters);
    if (isAtEnd) log.scrollTop = log.scrollHeight;
  });
}

function close() {
  opened?.end.abort();
  opened = null;
  get("service").hidden = true;
  get("log").textContent = "";
  get("problems").replaceChildren();
  get("problems").dataset.shown = "";
  for (const input of [get("scale").replicas, get("image").image]) input.value = input.dataset.known = "";
  showTasks([]);
}

let seen = new AbortController();

// Resume an interrupted stream where it stopped. A hidden tab does not stream, because all tabs of the dashboard
// share the browser's limit of six connections.
async function follow(path, since, closed, take) {
  const known = [];
  let begin = null, isBroken = false;
  const tell = text => { isBroken = !isBroken; take([{text: `— ${text} —\n`}]); };
  for (; !closed.aborted; await new Promise(resolve => setTimeout(resolve, lookMilliseconds))) {
    if (document.hidden) continue;
    try {
      const signal = AbortSignal.any([closed, seen.signal]);
      const {body} = await ask(`${path}?since=${since}`, {signal});
      if (isBroken) tell("The log goes on");
      // Timestamps repeat and nodes' lines arrive out of order, so requests overlap. Skip the duplicates.
      const again = new Map();
      for (const key of known) again.set(key, (again.get(key) ?? 0) + 1);
      const reader = body.pipeThrough(new TextDecoderStream()).getReader();
      let rest = "";
      for (let piece; !(piece = await reader.read()).done;) {
        const texts = (rest + piece.value).split("\n");
        rest = texts.pop();
        const lines = [];
        for (const text of texts) {
          // Ignore the padding after the task name, which depends on the other tasks' names.
          const key = text.replace(/ +\|/, "|"), count = again.get(key);
          if (count) { again.set(key, count - 1); continue; }
          const line = JSON.parse(text), time = Date.parse(line.time);
          // Skip lines from the overlap that precede the first line shown.
          if (again.size && time <= begin) continue;
          lines.push(line);
          if (line.time) { known.push(key); begin ??= time; }
        }
        known.splice(0, known.length - knownLines);
        const end = lines.findLast(line => line.time);
        if (end) since = new Date(Date.parse(end.time) - overlapMilliseconds).toISOString();
        take(lines.filter(line => line.text));
        const problem = lines.find(line => line.problem)?.problem;
        if (problem) throw new Error(problem);
      }
    } catch (error) {
      if (error.name !== "AbortError" && !error.isOut && !isBroken) tell(`The log stops: ${error.message}`);
    }
  }
}

function showEvents(events) {
  const items = events.filter(event => event.time).slice(-shownEvents).map(({time, text}) =>
    element("li", {}, element("time", {dateTime: time}, new Date(time).toLocaleTimeString()), ` ${text}`));
  if (!items.length) return;
  get("events").prepend(...items.reverse());
  while (get("events").children.length > shownEvents) get("events").lastChild.remove();
  lookSoon();
}

get("scale").onsubmit = event => {
  event.preventDefault();
  change(event.submitter, `services/${opened.id}/scale`, {replicas: Number(event.target.replicas.value)});
};
get("image").onsubmit = event => {
  event.preventDefault();
  const image = event.target.image.value;
  change(event.submitter, `services/${opened.id}/image`, {image},
    `The managers ask the registry of ${image} for its digest.`);
};
get("rollback").onclick = event => {
  if (!confirm("Return to what the service was before its last update?")) return;
  change(event.currentTarget, `services/${opened.id}/rollback`, {});
};
get("login").onsubmit = async event => {
  event.preventDefault();
  const {password} = event.target;
  try {
    await ask("login", {method: "POST", body: JSON.stringify({password: password.value})});
    password.value = "";
    put(get("login-problem"), "");
    look();
  } catch (error) {
    put(get("login-problem"), error.message);
    password.select();
  }
};
get("leave").onclick = () => ask("logout", {method: "POST"}).then(() => location.reload(), error => say(error.message));
get("close").onclick = () => visit("");
get("notice-close").onclick = () => say("");
get("filter").oninput = get("troubled").onchange = listServices;
window.onpopstate = openFromAddress;
document.onkeydown = event => { if (event.key === "Escape" && opened && event.target.type !== "search") visit(""); };
document.onvisibilitychange = () => {
  if (document.hidden) return seen.abort();
  seen = new AbortController();
  look();
};
setInterval(() => { if (!document.hidden && !isLooking) look(); }, lookMilliseconds);
look();
follow("events", new Date(Date.now() - pastMilliseconds).toISOString(), new AbortController().signal, showEvents);
