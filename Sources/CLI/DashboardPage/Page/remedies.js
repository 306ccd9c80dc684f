// The daemon's remedies. One that the dashboard can carry out, and the user may, is a button; any other shows its command.
import {act, activate, dialog, drain, restart, rollBack} from "./actions.js";
import {backupSeconds} from "./data.js";
import {box, button, element, link} from "./elements.js";
import {storySeconds, undoDeployment} from "./history.js";
import {logs} from "./logs.js";
import {stackOffers} from "./offers.js";
import {troubles} from "./overview.js";
import {cluster} from "./page.js";
import {address, read, repeat} from "./requests.js";
import {isAdmin, mayDeploy} from "./rights.js";
import {stackAddress} from "./services.js";
import {printed} from "./setup.js";

export const sentences = lines => [lines.join("\n"), "good"];

// A dialog, so that a text in the editor stays.
function showLog(subject, name, words) {
  const end = new AbortController();
  const node = dialog(name, "wide", logs(subject, name, end.signal, words), box("controls closing", button("Close", () => node.close())));
  node.addEventListener("close", () => end.abort());
}

const serviceNamed = name => cluster.services.find(row => row.Name === name);
const nodeNamed = name => cluster.nodes.find(row => row.ID === name) ?? cluster.nodes.find(row => row.Hostname === name);

// Each of these returns a function that makes the control for a remedy, or nothing. Without a title, a control has
// the remedy's purpose as its text.
const toPage = href => ({Purpose}) => link(Purpose, href, "button");
const toAdminPage = href => remedy => isAdmin() && toPage(href)(remedy);
const toStack = (tab, title) => ({Purpose, Values: [name]}) => name && link(title ?? Purpose, stackAddress(name) + tab, "button");
const toService = title => ({Purpose, Values: [name]}) =>
  serviceNamed(name) && link(title ?? Purpose, `#/services/${serviceNamed(name).ID}`, "button");
const onService = (title, action) => remedy => {
  const service = serviceNamed(remedy.Values[0]);
  return service && mayDeploy(service.Stack) && button(title ?? remedy.Purpose, () => action(serviceNamed(service.Name) ?? service, remedy));
};
const onNode = (title, action) => ({Values: [name]}) => isAdmin() && nodeNamed(name) && button(title, () => action(nodeNamed(name)));
const request = (verb, path, cost, options = {}) => remedy => isAdmin() && button(verb, () => act({
  title: [verb, ...remedy.Values.slice(0, 1)].join(": "), verb, path, same: () => remedy.Command, cost: () => cost,
  wish: () => ({values: remedy.Values, name: remedy.Values[0]}), outcome: sentences, ...options,
}));

const serviceLog = onService(null, ({ID, Name}) => showLog({service: ID}, Name, ["service", "logs", Name]));
const runJob = (service, remedy) => act({
  title: `Run ${service.Name}`, verb: "Run", path: `services/${service.ID}/restart`, same: () => remedy.Command,
  cost: () => "The job runs again now.",
});

// By the `Pattern` of each remedy. A unit test compares these keys with the daemon's.
const controls = () => ({
  "service logs <service>": serviceLog,
  "service logs --tail 20 <service>": serviceLog,
  "service ps <service>": toService(),
  "service ps --no-trunc <service>": toService(),
  "service stats <service>": toService(),
  "service rollback <service>": onService("Roll back", (service, remedy) => rollBack(service, remedy.Purpose)),
  "service update --force <service>": onService("Restart", restart),
  "service run <service>": onService("Run", runJob),
  "service rebalance <service>": request("Rebalance", "remedy/rebalance", "Tasks move to other nodes, at the pace of an update."),
  "volume use <service> <volume>": remedy => isAdmin() && toService("Choose its data")(remedy),
  "volume release <service> <node>": request("Start without the folders", "remedy/release",
    "The task starts on another node, with whatever that node has at these paths, and then stays there. Nothing is deleted.",
    {isHarmful: true}),
  "volume ls --cluster": toPage("#/volumes"),
  "volume repository ls": toAdminPage("#/settings/backups"),
  "node ls": toPage("#/nodes"),
  "node ls --filter role=manager": toPage("#/nodes"),
  "node activate <node>": onNode("Activate", activate),
  "node update --availability active <node>": onNode("Activate", activate),
  "node drain <node>": onNode("Drain", drain),
  "stack status <stack>": toStack("/deployments"),
  "stack outdated <stack>": toStack("/updates"),
  "stack approve <stack> <commit>": toStack("", "Review the commit"),
  "git inspect <stack>": toStack(""),
  "git sync <stack>": request("Poll", "setup/git/sync", "A new commit is deployed.", {outcome: printed}),
  "http renew <host>": request("Renew", "remedy/renew", "The cluster orders a certificate with a new key."),
  "notify test <name>": request("Test", "setup/receivers/test", "The receiver gets a message.", {outcome: printed}),
  "kit create FILE --to <name>": toAdminPage("#/settings/backups"),
  "kit backup": request("Back up", "setup/kit/backup", "Containers are frozen for at most 10 seconds.",
    {outcome: printed, seconds: backupSeconds}),
  "kit include <folder>": request("Include", "remedy/include", "The recovery kit saves it, whatever its size."),
  "kit exclude <folder>": request("Leave out", "remedy/exclude", "The recovery kit does not save it.", {isHarmful: true}),
});

function remedyRow(remedy) {
  const control = controls()[remedy.Pattern]?.(remedy);
  if (!control) return [box("", `${remedy.Purpose}: `, element("code", {}, remedy.Command))];
  const purpose = control.textContent === remedy.Purpose ? [] : [element("span", {}, remedy.Purpose)];
  return control.hash === location.hash ? [] : [box("offered", control, ...purpose)];
}

export function remedyList() {
  const list = box("remedies");
  let shown = "";
  return Object.assign(list, {show(remedies) {
    if (shown !== JSON.stringify(remedies)) list.replaceChildren(...remedies.flatMap(remedyRow));
    shown = JSON.stringify(remedies);
  }});
}

// The ways on after a deployment from the editor has failed. `open(name)` shows them, and `open("")` hides them.
export function failureOffers(closed) {
  const stack = {name: "", story: null, refresh}, trouble = troubles(), offers = stackOffers();
  const undo = button("Roll back the stack", () => undoDeployment(stack));
  const part = box("", box("controls", button("Show the stack's log", () => showLog({stack: stack.name}, stack.name)), undo), trouble, offers);
  async function refresh() {
    // Without an answer there is only no rollback to offer: the page's summary reports a cluster that does not answer.
    stack.story = stack.name ? await read(address("history", {name: stack.name})).catch(() => null) : null;
    undo.hidden = !stack.story?.undoing;
  }
  repeat(storySeconds, closed, refresh);
  return Object.assign(part, {hidden: true, className: "ways",
    open(name) {
      stack.name = name;
      part.hidden = !name;
      refresh();
    },
    show({services, troubles}) {
      const own = services.filter(row => stack.name && row.Stack === stack.name), names = new Set(own.map(row => row.Name));
      trouble.show(troubles.filter(item => item.services.some(name => names.has(name))));
      offers.show(own);
    },
  });
}
