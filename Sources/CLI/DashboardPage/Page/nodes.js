// The views of nodes: all of them, and one with its tasks.
import {activate, drain} from "./actions.js";
import {curves} from "./curves.js";
import {button, facts, field, heading, longField, put, section, table} from "./elements.js";
import {logs} from "./logs.js";
import {troubles} from "./overview.js";
import {moodOf, roleOf, taskAddress} from "./picture.js";
import {read} from "./requests.js";
import {deploysAny, isAdmin, onlyIf} from "./rights.js";
import {stackAddress} from "./services.js";
import {addMachine} from "./setup.js";

const isActive = node => node.Availability === "Active";
const availabilityVerb = node => isActive(node) ? "Drain" : "Activate";
const changeAvailability = node => (isActive(node) ? drain : activate)(node);

export function nodesView() {
  const list = table([
    {title: "Node", isLong: true, text: row => row.Hostname, href: row => `#/nodes/${row.ID}`, mood: () => "name"},
    {title: "State", isLong: true, text: row => row.StatusText, mood: row => `state ${row.StatusText === "Ready" ? "good" : "bad"}`},
    {title: "Role", text: roleOf}, field("Availability", "Availability"), field("Tasks", "Tasks"), field("CPU", "CPUPerc"),
    field("Memory", "MemUsage"), field("Network/s", "NetRate"),
    {title: "", parts: row => !isAdmin() ? [] : [Object.assign(button(availabilityVerb(row), () => changeAvailability(row)),
      {ariaLabel: `${availabilityVerb(row)} ${row.Hostname}`})]},
  ], "There are no nodes.");
  return {parts: [heading("Nodes", ...onlyIf(isAdmin(), () => button("Add a machine", addMachine, "primary"))), list], show: cluster => list.show(cluster.nodes)};
}

export function nodeView(closed, opened) {
  let node = opened;
  const action = button("", () => changeAvailability(node)), about = facts(), trouble = troubles();
  const list = table([
    {title: "Stack", text: task => task.stack, href: task => stackAddress(task.stack), stack: task => task.stack},
    {title: "Task", isLong: true, text: task => task.name, href: taskAddress, mood: () => "name"},
    {title: "State", text: task => task.state, mood: task => `state ${moodOf(task) || "good"}`}, longField("Image", "image"),
    {title: "Message", isLong: true, text: task => task.error || task.message, mood: task => task.error ? "bad" : "busy"},
  ], "It has no tasks.", task => task.id);
  return {
    parts: [heading(node.Hostname, ...onlyIf(isAdmin(), () => action)), about, trouble,
      curves({node: node.ID}, closed), section("Tasks", [], list),
      ...onlyIf(deploysAny(), () => logs({node: node.ID}, node.Hostname, closed))],
    async show(cluster, row) {
      node = row;
      put(action, availabilityVerb(row));
      about.show([["State", row.StatusText], ["Role", roleOf(row)], ["Availability", row.Availability],
        ["Address", row.Address], ["Memory", row.MemUsage], ["Devices", row.Devices], ["Version", row.EngineVersion]]);
      trouble.show(cluster.troubles.filter(item => item.id === row.ID));
      list.show(await read(`nodes/${row.ID}/tasks`));
    },
  };
}
