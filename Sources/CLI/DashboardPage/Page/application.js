// The view of a stack, which has tabs, and its first tab.
import {act} from "./actions.js";
import {curves} from "./curves.js";
import {dataTab} from "./data.js";
import {button, command, element, heading, link, put, section} from "./elements.js";
import {filesTab} from "./files.js";
import {deploymentsTab, historyTab, siteLinks, sourcePart, storySeconds} from "./history.js";
import {imagesTab, updateImagesButton} from "./images.js";
import {logs} from "./logs.js";
import {maintenance} from "./maintenance.js";
import {stackOffers} from "./offers.js";
import {troubles} from "./overview.js";
import {cluster as known} from "./page.js";
import {address, read, repeat} from "./requests.js";
import {mayDeploy, onlyIf} from "./rights.js";
import {serviceTable, stackAddress} from "./services.js";
import {removeStack, restartStack} from "./upkeep.js";
import {variablesTab} from "./variables.js";

// The host names of the front door as links, and the published ports.
export function addressList(urls, services) {
  const ports = services.flatMap(row => (row.Ports ?? "").split(",").flatMap(port => {
    const [, number, protocol] = port.match(/^\s*(?:\*:)?(.+)->.*\/(\w+)/) ?? [];
    if (!number) return [];
    const text = `Port ${number}${protocol === "tcp" ? "" : `/${protocol}`} → ${row.Name}`;
    // A range, and a port on a single address, have no link.
    return protocol === "tcp" && /^\d+$/.test(number) ? link(text, `${number === "443" ? "https" : "http"}://${nodeHost()}:${number}/`) : text;
  }));
  return [...siteLinks(urls), ...ports];
}

// Every node serves a published port. A loopback address may be the end of a tunnel, which leads only to the dashboard.
function nodeHost() {
  const address = known.nodes.find(row => row.Address && row.Status === "Ready")?.Address;
  if (!address || !/^(localhost|127\.[\d.]+|\[::1\])$/.test(location.hostname)) return location.hostname;
  return address.includes(":") ? `[${address}]` : address;
}

function overviewTab(stack, closed) {
  const trouble = troubles(), offers = stackOffers(), list = serviceTable("This stack has no services."), source = sourcePart(stack);
  const sites = element("ul", {className: "sites"}), addresses = Object.assign(section("Addresses", [], sites), {hidden: true});
  return {
    parts: [trouble, offers, addresses, source, section("Services", [], list), curves({stack: stack.name}, closed)],
    show({services, story, troubles}) {
      list.show(services);
      trouble.show(troubles);
      offers.show(services);
      if (!story) return;
      const items = addressList(story.addresses, services).map(part => element("li", {}, part));
      if (sites.textContent !== items.map(item => item.textContent).join("")) sites.replaceChildren(...items);
      addresses.hidden = !items.length;
      source.show(story);
    },
  };
}

const logsTab = ({name}, closed) => ({parts: [Object.assign(logs({stack: name}, name, closed), {className: "tall"})]});

// A tab has `parts`, and optionally `show(stack)`. Its streams and timers end with the signal that it is created with.
// One with `follow()` stays open while only the rest of the address changes.
const stackTabs = name => [
  {word: "", title: "Overview", create: overviewTab}, {word: "deployments", title: "Deployments", create: deploymentsTab},
  ...onlyIf(mayDeploy(name), () => ({word: "logs", title: "Logs", create: logsTab})),
  {word: "variables", title: "Variables", create: variablesTab}, {word: "updates", title: "Updates", create: imagesTab},
  ...onlyIf(mayDeploy(name), () => ({word: "files", title: "Files", create: filesTab})),
  {word: "data", title: "Data", create: dataTab}, {word: "history", title: "History", create: historyTab},
];

// Tabs are links, so each has an address. Their keys are those of WAI-ARIA's pattern for tabs.
function tabList(name, tabs) {
  const links = tabs.map(({word, title}) =>
    element("a", {href: stackAddress(name) + (word && `/${word}`), role: "tab", id: `tab-${title}`}, title));
  for (const item of links) item.setAttribute("aria-controls", "panel");
  const list = element("div", {role: "tablist", ariaLabel: `Parts of ${name}`}, ...links);
  list.onkeydown = event => {
    const at = links.indexOf(event.target), next = {ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: -1, " ": at}[event.key];
    // With a modifier, the arrows are the browser's Back and Forward.
    if (next === undefined || event.altKey || event.metaKey || event.ctrlKey) return;
    event.preventDefault();
    links.at(next % links.length).focus();
    document.activeElement.click();
  };
  return list;
}

const stopStack = name => act({
  title: `Stop stack ${name}`, verb: "Stop", path: address("editor/stop", {name}), isHarmful: true,
  same: () => command("stack", "stop", name),
  asksCost: async () => [
    "All its tasks stop, and its services and volumes stay. It stays stopped until you start or deploy it.",
    (await read(address("editor/stop", {name}))).join("\n"),
  ].join("\n\n"),
});

const startStack = name => act({
  title: `Start stack ${name}`, verb: "Start", path: address("editor/start", {name}), same: () => command("stack", "start", name),
  cost: () => "Its tasks start again. Finished jobs and x-pre-deploy do not run again.",
});

export function stackView(closed, name) {
  // All tabs share this. `story` is the server's answer about the stack's source and past, once it has arrived.
  const stack = {name, services: [], troubles: [], story: null, refresh};
  const tabs = stackTabs(name), list = tabList(name, tabs), panel = element("div", {id: "panel", role: "tabpanel", tabIndex: 0});
  const problem = element("p", {className: "bad"}), upkeep = maintenance(stack);
  const remove = button("Remove", () => removeStack(name, stack.services.length, stack.story?.source));
  const isStopped = () => stack.services.some(row => row.Stopped);
  const toggle = button("Stop", () => (isStopped() ? startStack : stopStack)(name));
  const restart = button("Restart", () => restartStack(name)), update = updateImagesButton(stack);
  const stopped = element("p", {className: "card banner", role: "status"});
  const controls = onlyIf(mayDeploy(name), () =>
    [restart, update, toggle, upkeep.start, remove, link("Edit", `#/deploy/${encodeURIComponent(name)}`, "button primary")]);
  let tab = null;
  async function refresh() {
    try { stack.story = await read(address("history", {name})); } catch (error) { return put(problem, error.message); }
    put(problem, "");
    upkeep.show(stack.story);
    tab?.show?.(stack);
  }
  repeat(storySeconds, closed, refresh);
  return {
    parts: [heading(name, ...controls), stopped, upkeep.banner, list, problem, panel],
    // An unknown tab, or one that the user may not see, is the overview.
    turnTo(word) {
      if (tab?.follow && tab.word === word) return tab.follow();
      const index = Math.max(0, tabs.findIndex(item => item.word === word)), end = new AbortController();
      const chosen = list.children[index], hadFocus = [list, panel].some(part => part.contains(document.activeElement));
      tab?.end.abort();
      tab = {...tabs[index].create(stack, AbortSignal.any([closed, end.signal])), end, word};
      panel.replaceChildren(...tab.parts);
      panel.setAttribute("aria-labelledby", chosen.id);
      for (const item of list.children) [item.ariaSelected, item.tabIndex] = item === chosen ? ["true", 0] : ["false", -1];
      if (hadFocus) chosen.focus();
      document.title = `${name} · ${tabs[index].title} · Swarm`;
    },
    hasDraft: () => tab?.hasDraft?.(),
    show(cluster) {
      stack.services = cluster.services.filter(row => row.Stack === name);
      const names = new Set(stack.services.map(row => row.Name));
      stack.troubles = cluster.troubles.filter(item => item.problem?.Stack === name || item.services.some(service => names.has(service)));
      remove.hidden = toggle.hidden = !names.size;
      restart.hidden = update.hidden = !names.size || isStopped();
      put(stopped, isStopped() ? "This stack is stopped." : "");
      put(toggle, isStopped() ? "Start" : "Stop");
      tab.show?.(stack);
    },
  };
}
