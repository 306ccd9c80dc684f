// The views of services: all of them, one with its tasks, and one task.
import {dialog, promote, restart, rollBack, scale, updateImage} from "./actions.js";
import {curves} from "./curves.js";
import {
  box, button, command, commandLine, count, element, facts, field, heading, link, longField, paint, put, section, table,
  taskName,
} from "./elements.js";
import {logs} from "./logs.js";
import {dataOffers} from "./offers.js";
import {noServices, troubles} from "./overview.js";
import {cluster} from "./page.js";
import {read} from "./requests.js";
import {isAdmin, mayDeploy, onlyIf} from "./rights.js";
import {deployLink} from "./stacks.js";
import {openShell} from "./terminal.js";

const earlierTasks = 50;

const isUpdating = service => ["updating", "rollback_started"].includes(service.UpdateState);
const isPaused = service => ["paused", "rollback_paused"].includes(service.UpdateState);
export const isJob = service => service.Mode.endsWith("job");
export const isTroubled = service => Boolean(problemMood("service", service.Name));
export const serviceMood = service => problemMood("service", service.Name) ?? (isUpdating(service) || service.Short ? "busy" : "good");
export const stackAddress = name => `#/stacks/${encodeURIComponent(name)}`;
const stateOf = task => task.CurrentState.split(" ")[0];

// With these problems, running tasks do not do their work either.
const uselessKinds = ["route-failing", "host-unserved", "crash-loop"];

function moodsOf({troubles, services}) {
  const moods = new Map(), stacks = new Map(services.map(row => [row.Name, row.Stack]));
  const problems = troubles.flatMap(({problem}) => problem ? [problem, ...problem.Consequences] : []);
  for (const {Kind, ObjectID, Stack, Services, Severity} of problems) {
    const keys = [...Stack ? [`stack/${Stack}`] : [], ...uselessKinds.includes(Kind) ? [`tasks/${ObjectID}`] : [],
      ...Services.flatMap(name => [`service/${name}`, `stack/${stacks.get(name)}`])];
    for (const key of keys) if (moods.get(key) !== "bad") moods.set(key, Severity === "failure" ? "bad" : "busy");
  }
  return moods;
}

// The colour that problems give to a "stack" or "service" by its name, or to the "tasks" of a service by its ID.
export const problemMood = (kind, name) => cluster ? (cluster.moods ??= moodsOf(cluster)).get(`${kind}/${name}`) : undefined;

export const serviceTable = (empty, showsStack) => table([
  ...showsStack ? [{title: "Stack", text: row => row.Stack, href: row => stackAddress(row.Stack), stack: row => row.Stack}] : [],
  {title: "Service", isLong: true, text: row => row.Name, href: row => `#/services/${row.ID}`, mood: () => "name"},
  {title: "Tasks", isLong: true, mood: row => `state ${serviceMood(row)}`,
    text: row => row.Replicas + (isPaused(row) ? isJob(row) ? ", failed" : ", update paused" : isUpdating(row) ? ", updating"
      : isTroubled(row) ? ", in trouble" : "")},
  longField("Image", "Image"), field("CPU", "CPUPerc"), field("Memory", "Memory"), field("Network/s", "NetRate"),
  {title: "Ports", text: row => row.Ports?.replaceAll(",", "\n")},
], empty);

export function servicesView() {
  const list = serviceTable("No such service.", true), first = noServices();
  const filter = element("input", {type: "search", placeholder: "Stack, service or image", ariaLabel: "Find services"});
  const troubled = element("input", {type: "checkbox"});
  let services = [];
  const show = filter.oninput = troubled.onchange = () => {
    const wanted = filter.value.toLowerCase();
    list.show(services.filter(row => (!troubled.checked || isTroubled(row))
      && [row.Stack, row.Name, row.Image].join(" ").toLowerCase().includes(wanted)));
    [list.hidden, first.hidden] = [!services.length, services.length > 0];
  };
  return {
    parts: [heading("Services", filter, element("label", {}, troubled, "In trouble"), ...deployLink()), list, first],
    show(cluster) {
      services = cluster.services;
      show();
    },
  };
}

function shell(task) {
  const screen = box("screen"), state = element("p", {role: "status"}, "Shift+Tab leaves the terminal.");
  const node = dialog(`Shell in ${taskName(task.Name, task.Node)} on ${task.Node}`, "wide", screen, state,
    box("heading", commandLine(command("exec", "-it", task.Name, "sh")), button("Close", () => node.close())));
  // The programs in the shell need the Escape key.
  node.onkeydown = event => { if (event.key === "Escape" && screen.contains(event.target)) event.preventDefault(); };
  const opened = openShell(screen, task.ID, text => put(state, text));
  opened.catch(error => put(state, error.message));
  node.addEventListener("close", () => opened.then(session => session.close(), () => {}));
}

const taskTable = (service, empty) => table([
  {title: "Task", isLong: true, text: row => taskName(row.Name, row.Node), href: row => `#/services/${service.ID}/${row.ID}`,
    mood: () => "name"},
  field("Node", "Node"),
  {title: "State", isLong: true, text: row => row.CurrentState, mood: row => `state ${row.Error ? "bad"
    : stateOf(row) === "Running" ? problemMood("tasks", service.ID) ?? "good"
      : ["Shutdown", "Complete"].includes(stateOf(row)) ? "past" : "busy"}`},
  {title: "Image", isLong: true, text: row => row.Image, mood: row => row.Outdated ? "past" : ""},
  {title: "Message", isLong: true, text: row => row.Error || row.Note, mood: row => row.Error ? "bad" : "busy"},
  {title: "", parts: row => stateOf(row) === "Running" && mayDeploy(service.Stack)
    ? [Object.assign(button("Shell", () => shell(row)), {ariaLabel: `Shell in ${row.Name}`})] : []},
], empty);

export function serviceView(closed, opened) {
  let service = opened;
  const actions = [["Scale", scale], ["Update", updateImage], ["Restart", restart], ["Roll back", rollBack], ["Promote", promote]]
    .map(([title, action]) => button(title, () => action(service)));
  const about = facts(), trouble = troubles(), tasks = taskTable(service, "It has no tasks.");
  const offers = dataOffers(service.ID);
  const past = taskTable(service, ""), pastTitle = element("summary"), earlier = element("details", {}, pastTitle, past);
  // Closed at first, because the environment may hold passwords.
  const settings = facts(), setup = element("details", {className: "settings"}, element("summary", {}, "Settings"), settings);
  const stack = service.Stack ? [paint(link(service.Stack, stackAddress(service.Stack), "stack"), service.Stack)] : [];
  return {
    parts: [heading(service.Name, ...stack, ...onlyIf(mayDeploy(service.Stack), () => actions)), about, setup, trouble, offers, section("Tasks", [], tasks, earlier),
      ...onlyIf(mayDeploy(service.Stack), () => logs({service: service.ID}, service.Name, closed, ["service", "logs", service.Name])),
      curves({service: service.ID}, closed)],
    async show(cluster, row) {
      service = row;
      const [scaling, , restarting, returning, promoting] = actions;
      [scaling.hidden, restarting.hidden, returning.hidden, promoting.hidden] =
        [!row.Scale, isJob(row), !row.Former, !row.Canary];
      trouble.show(cluster.troubles.filter(item => item.services.includes(row.Name)));
      const inside = await read(`services/${row.ID}`);
      about.show([["State", inside.summary], ["Mode", row.Mode], ["Image", row.Image], ["Ports", row.Ports?.replaceAll(",", ", ")],
        [isJob(row) ? "Last run" : "Last update", (row.UpdateMessage !== inside.summary && row.UpdateMessage)
          || (isJob(row) && isPaused(row) ? "failed" : row.UpdateState)]]);
      offers.show(inside.awaitsData && isAdmin());
      settings.show(inside.settings.map(group => [group.title, group.lines.join("\n")]));
      setup.hidden = !inside.settings.length;
      const isPast = task => !["Running", "Ready"].includes(task.DesiredState) && stateOf(task) !== "Running";
      const ended = inside.tasks.filter(isPast);
      tasks.show(inside.tasks.filter(task => !isPast(task)));
      past.show(ended.slice(0, earlierTasks));
      put(pastTitle, count(ended.length, "earlier task") + (ended.length > earlierTasks ? `, ${earlierTasks} shown` : ""));
      earlier.hidden = !ended.length;
    },
  };
}

export function taskView(closed, service, id) {
  let task = null;
  const about = facts(), opener = Object.assign(button("Shell", () => shell(task), "primary"), {hidden: true});
  const title = heading("Task", link(`All of ${service.Name}`, `#/services/${service.ID}`, "button"), opener);
  return {
    parts: [title, about,
      ...onlyIf(mayDeploy(service.Stack), () => logs({task: id}, `${service.Name}.${id}`, closed, ["service", "logs", id])),
      curves({task: id}, closed)],
    async show() {
      task = (await read(`services/${service.ID}`)).tasks.find(row => row.ID === id);
      opener.hidden = !task || stateOf(task) !== "Running" || !mayDeploy(service.Stack);
      if (!task) return about.show([["State", "The managers no longer know this task."]]);
      put(title.firstChild, taskName(task.Name, task.Node));
      about.show([["State", task.CurrentState], ["Node", task.Node], ["Image", task.Image], ["Ports", task.Ports],
        ["Message", task.Error || task.Note], ["ID", task.ID]]);
    },
  };
}
