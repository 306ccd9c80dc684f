// The picture of the cluster: nodes as columns, tasks as boxes in the colours of their stacks.
import {box, element, link, match, paint, put, section} from "./elements.js";
import {problemMood, stackAddress} from "./services.js";

// Beyond `namedTasks` in the cluster, boxes lose their names. Beyond `boxesOfNode`, a node shows a number.
const namedTasks = 120, boxesOfNode = 200, legendStacks = 20, moveMilliseconds = 700;

const roles = {Leader: "Leader", Reachable: "Manager", Unreachable: "Manager, unreachable"};
export const roleOf = node => roles[node.ManagerStatus] || node.ManagerStatus || "Worker";
export const taskAddress = task => `#/services/${task.service}/${task.id}`;
const taskMoods = {running: "", complete: "past", failed: "bad", rejected: "bad", orphaned: "bad", unhealthy: "bad", restarting: "bad"};
export const moodOf = task => task.state === "running" && problemMood("tasks", task.service)
  || (taskMoods[task.state] ?? (task.error ? "bad" : "busy"));

// A bar whose `show` takes a text such as "42.00%".
function meter(title) {
  const bar = element("meter", {min: 0, max: 100, low: 80, high: 92, optimum: 0, ariaLabel: title}), value = element("span");
  return Object.assign(box("meter", element("span", {}, title), bar, value), {show(percent) {
    bar.value = parseFloat(percent) || 0;
    put(value, percent ? `${Math.round(parseFloat(percent))}%` : "–");
  }});
}

function showBox(node, task, isNamed) {
  const shown = [task.state, task.error, task.message, task.image, moodOf(task), isNamed].join();
  if (node.shown === shown) return;
  node.shown = shown;
  node.className = `task ${moodOf(task)}`;
  node.title = node.ariaLabel = `${task.name}, ${task.image}: ${task.error || task.message || task.state}`;
  // Thousands of boxes would be as many tab stops. The node's view lists them.
  node.tabIndex = isNamed ? 0 : -1;
  const name = task.stack && task.name.startsWith(`${task.stack}_`) ? task.name.slice(task.stack.length + 1) : task.name;
  const detail = task.state === "running" ? task.image.split("/").at(-1) : task.state;
  node.replaceChildren(...isNamed ? [element("b", {}, name), element("span", {}, detail)] : []);
}

// A node's column. The column without an ID holds the tasks that have no node.
function column({ID}) {
  const name = ID ? link("", `#/nodes/${ID}`) : element("span"), state = element("span");
  const processor = meter("CPU"), memory = meter("Memory"), disk = meter("Disk");
  const boxes = box("tasks"), more = element("p", {className: "faint"});
  const node = box("", element("h3", {}, name, state), ...ID ? [processor, memory, disk] : [], boxes, more);
  return Object.assign(node, {show(row, tasks, isNamed) {
    const isDown = ID && row.Status !== "Ready", isActive = row.Availability === "Active";
    node.className = `card node ${!ID ? "homeless" : isDown ? "down" : isActive ? "" : "resting"}`;
    put(name, row.Hostname);
    put(state, !ID ? "" : isDown ? row.Status : isActive ? roleOf(row) : `${roleOf(row)}, ${row.Availability.toLowerCase()}`);
    processor.show(row.CPUPerc);
    memory.show(row.MemPerc);
    disk.show(row.DiskPerc);
    // Tasks that do not simply run are never among those left out.
    const first = tasks.length > boxesOfNode ? tasks.toSorted((a, b) => !moodOf(a) - !moodOf(b)) : tasks;
    match(boxes, first.slice(0, boxesOfNode), task => task.id,
      task => Object.assign(paint(link("", taskAddress(task)), task.stack), {place: task.name}),
      (item, task) => showBox(item, task, isNamed));
    put(more, tasks.length > boxesOfNode ? `and ${tasks.length - boxesOfNode} more` : tasks.length ? "" : "No tasks");
  }});
}

// Runs `change`, and lets each new or shifted box fly in from where its slot's box was.
function withMotion(parent, change) {
  const boxes = () => [...parent.querySelectorAll(".task")];
  const position = node => ({node, x: node.offsetLeft, y: node.offsetTop});
  const before = boxes().map(position);
  change();
  if (!before.length || matchMedia("(prefers-reduced-motion: reduce)").matches) return;
  for (const {node, x, y} of boxes().map(position)) {
    const from = before.find(old => old.node === node) ?? before.find(old => old.node.place === node.place);
    if (from?.x === x && from.y === y) continue;
    const start = from ? {transform: `translate(${from.x - x}px, ${from.y - y}px)`} : {transform: "scale(.6)", opacity: 0};
    node.animate([start, {transform: "none", opacity: 1}], {duration: moveMilliseconds, easing: "ease-in-out"});
  }
}

export function picture() {
  const columns = box("picture"), legend = box("legend"), rest = element("p", {className: "faint", hidden: true});
  return Object.assign(section("Nodes and their tasks", [legend], columns, rest), {show({nodes: all, pictured, troubles}, tasks) {
    const nodes = pictured ? all.filter(node => pictured.includes(node.ID)) : all;
    rest.hidden = !pictured;
    put(rest, pictured ? `Only the tasks of ${nodes.length} of ${all.length} nodes are shown: see Nodes and Services` : "");
    // Between its attempts, a failing slot has a task that only waits.
    const failing = new Set(troubles.filter(item => item.kind === "service" && item.task).map(item => item.id));
    for (const task of tasks) if (task.state === "ready" && failing.has(task.service)) task.state = "restarting";
    const isNamed = tasks.length <= namedTasks, byNode = new Map([["", []], ...nodes.map(node => [node.ID, []])]);
    for (const task of tasks) byNode.get(task.node ?? "")?.push(task);
    const stacks = [...new Set(tasks.map(task => task.stack))].filter(Boolean).sort();
    match(legend, stacks.length > legendStacks ? [] : stacks, name => name,
      name => paint(link(name, stackAddress(name), "stack"), name), () => {});
    const rows = byNode.get("").length ? [...nodes, {ID: "", Hostname: "Without a node"}] : nodes;
    const change = () => match(columns, rows, row => row.ID, column, (node, row) => node.show(row, byNode.get(row.ID), isNamed));
    columns.classList.toggle("dense", !isNamed);
    if (isNamed) withMotion(columns, change); else change();
  }});
}
