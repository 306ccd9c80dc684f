// Opens the view that the address names, and keeps it up to date.
//
// A view has `parts`, its elements, and optionally `show(cluster, row)`, which gets each new state of the cluster and
// the row of its service or node. Its streams and timers end with the signal that it is created with. A view with tabs
// has `turnTo(tab)`, and stays open while only the tab changes.
//
// The modules import each other, and this one runs last. So the top level of any other may use only elements.js and
// requests.js, which import no view.
import {accountView} from "./account.js";
import {stackView} from "./application.js";
import {appsView} from "./apps.js";
import {element, get, heading, hueOf, put, say} from "./elements.js";
import {stacksView} from "./history.js";
import {askPassword, greet, welcomeSecret} from "./login.js";
import {nodeView, nodesView} from "./nodes.js";
import {objectKinds, objectsView} from "./objects.js";
import {logsView, overviewView, showEvents} from "./overview.js";
import {follow, read} from "./requests.js";
import {deploysAny, mayDeploy, roleText} from "./rights.js";
import {serviceView, servicesView, taskView} from "./services.js";
import {settingsView} from "./setup.js";
import {deployView} from "./stacks.js";

const lookMilliseconds = 2000, soonMilliseconds = 1000, pastMilliseconds = 3600000;

export let cluster = null, view = null;
let isLooking = false, isStale = false, nextLook = null;
// The earliest time of the next refresh, and the time of the last complete one.
let restsUntil = 0, shownAt = null;

export function summarize(text, mood) {
  put(get("summary"), text);
  get("summary").className = mood;
  get("view").classList.toggle("old", mood === "old");
}

function summary() {
  const up = cluster.nodes.filter(node => node.Status === "Ready").length;
  const failures = cluster.troubles.filter(item => item.isFailure).length;
  const parts = [`Nodes up: ${up} of ${cluster.nodes.length}`, `services: ${cluster.services.length}`,
    failures && `in trouble: ${failures}`, ...cluster.gaps];
  summarize(parts.filter(Boolean).join("; "), `state ${failures ? "bad" : cluster.troubles.length ? "busy" : "good"}`);
}

// The view's kind and its arguments. A bare ID names a service.
function place() {
  if (/^#\w+$/.test(location.hash)) return ["services", location.hash.slice(1)];
  try { return location.hash.slice(2).split("/").map(decodeURIComponent); } catch { return [""]; }
}

const rowOf = ([kind, id]) => ["services", "nodes"].includes(kind) ? cluster[kind].find(row => row.ID === id) : undefined;

function create([kind, id, task], row, closed) {
  if (objectKinds.includes(kind)) return objectsView(kind);
  if (["services", "nodes"].includes(kind) && id && !row) {
    return {parts: [heading(`No such ${kind.slice(0, -1)}`), element("p", {}, "It may have been removed.")]};
  }
  if (kind === "deploy" && !(id ? mayDeploy(id) : deploysAny()) || kind === "logs" && !deploysAny()) {
    return {parts: [heading("Not allowed"), element("p", {}, "This page is for those who may deploy.")]};
  }
  switch (kind) {
    case "services": return !id ? servicesView() : task ? taskView(closed, row, task) : serviceView(closed, row);
    case "nodes": return id ? nodeView(closed, row) : nodesView();
    case "stacks": return id ? stackView(closed, id) : stacksView(closed);
    case "deploy": return deployView(closed, id);
    case "apps": return appsView(closed, id);
    case "settings": return settingsView(closed, id);
    case "account": return accountView(closed);
    case "logs": return logsView(closed);
    default: return overviewView(closed);
  }
}

// Opens another view if the address has changed or its subject has come or gone, and shows the cluster in it.
async function show() {
  const words = place(), row = rowOf(words);
  const subject = JSON.stringify(words[0] === "stacks" ? words.slice(0, 2) : words);
  if (view?.subject !== subject || view.hasRow !== Boolean(row)) {
    const end = new AbortController(), isFirst = !view;
    view?.end.abort();
    view = {...create(words, row, end.signal), end, subject, hasRow: Boolean(row)};
    get("view").replaceChildren(...view.parts);
    const current = `#/${words[0] === "deploy" ? "stacks" : words[0]}`, title = get("view").querySelector("h1");
    for (const item of get("pages").children) item.ariaCurrent = item.hash === current ? "page" : null;
    // On a phone, the navigation is one row that scrolls.
    get("pages").querySelector("[aria-current]")?.scrollIntoView({block: "nearest", inline: "center"});
    document.title = `${title.textContent} · Swarm`;
    if (!isFirst) title.focus({preventScroll: true});
    scrollTo(0, 0);
  }
  if (view.hash !== location.hash) view.turnTo?.(words[2]);
  view.hash = location.hash;
  await view.show?.(cluster, row);
}

function fail(error) {
  if (error.isOut) return askPassword();
  get("login").hidden = true;
  summarize((shownAt ? `Old data, from ${shownAt.toLocaleTimeString()}: ` : "") + error.message, "old");
}

export async function look() {
  if (welcomeSecret()) return;
  if (isLooking) { isStale = true; return; }
  [isLooking, isStale] = [true, false];
  const start = Date.now();
  try {
    const former = cluster?.caller.Name;
    cluster = await read("cluster");
    // Another tab may have logged in as somebody else.
    if (former && former !== cluster.caller.Name && !view?.hasDraft?.()) return location.reload();
    // The stacks choose their colours first, so that they are the same after a reload.
    for (const {Stack} of cluster.services) hueOf(Stack);
    get("view").hidden = get("pages").hidden = false;
    get("login").hidden = true;
    get("leave").hidden = !cluster.hasLogin;
    get("account").hidden = !cluster.hasLogin || !cluster.caller.IsUser;
    get("pages").querySelector("[href='#/logs']").hidden = !deploysAny();
    put(get("caller"), cluster.caller.IsUser ? `${cluster.caller.Name}\n${roleText(cluster.caller)}` : "");
    await show();
    summary();
    shownAt = new Date();
  } catch (error) { fail(error); }
  isLooking = false;
  // Rest at least as long as the refresh took, so that a large cluster's managers have time for other work.
  restsUntil = Date.now() + Math.max(soonMilliseconds, Date.now() - start);
  if (isStale) lookSoon();
}

export function lookSoon() {
  if (nextLook !== null) return;
  nextLook = setTimeout(() => { nextLook = null; look(); }, Math.max(0, restsUntil - Date.now()));
}

get("notice-close").onclick = () => say("");
window.onhashchange = () => {
  if (welcomeSecret() || !get("welcome").hidden) return location.reload();
  if (view?.hasDraft?.() && !confirm("Leave this page? Your text is lost.")) return history.replaceState(null, "", view.hash);
  for (const node of document.querySelectorAll("dialog")) node.close();
  if (get("notice").className !== "bad") say("");
  if (cluster) show().catch(fail);
};
window.onbeforeunload = event => { if (view?.hasDraft?.()) event.preventDefault(); };
document.addEventListener("visibilitychange", () => { if (!document.hidden) look(); });
setInterval(() => { if (!document.hidden && !isLooking) lookSoon(); }, lookMilliseconds);
if (welcomeSecret()) greet(); else look();
follow("events", {since: new Date(Date.now() - pastMilliseconds).toISOString()}, new AbortController().signal, showEvents);
