// The first view: what is in trouble, the picture of the cluster, its usage and its events.
import {act} from "./actions.js";
import {curves} from "./curves.js";
import {box, button, clock, command, element, heading, link, match, put, section} from "./elements.js";
import {lastWords, logs} from "./logs.js";
import {cluster, lookSoon} from "./page.js";
import {picture} from "./picture.js";
import {remedyList} from "./remedies.js";
import {read, repeat} from "./requests.js";
import {isAdmin, mayDeploy} from "./rights.js";
import {deployLink} from "./stacks.js";

const shownEvents = 200, shownTroubles = 8, stepsSeconds = 15;

// A lost node's problem also leads to each service that waits for that node, whose page offers the choice of its data.
const remediesOf = ({Object: subject, Remedies, Consequences}) => [...Remedies,
  ...Consequences.filter(problem => subject === "node" && problem.Kind === "replicas-missing").slice(0, shownTroubles)
    .map(({Name}) => ({Purpose: `See what ${Name} waits for`, Pattern: "service ps <service>", Values: [Name], Command: command("service", "ps", Name)}))];

// The list of troubles: what, since when, why, and the last lines of the task that failed.
export function troubles() {
  const list = element("ul", {className: "troubles", ariaLabel: "In trouble"}), more = element("p", {className: "faint"});
  const subject = ({kind, id, name}) => kind === "other" ? element("strong", {}, name) :
    kind === "volume" ? link(`Volume ${name}`, "#/volumes") : link(name, `#/${kind}s/${id}`);
  const create = item => element("li", {}, box("", subject(item), element("time")), element("p"), lastWords(), remedyList());
  return Object.assign(box("", list, more), {show(items) {
    match(list, items.slice(0, shownTroubles), item => item.problem?.ID ?? item.kind + item.id, create, (node, item) => {
      const [title, why, words, remedies] = node.children;
      node.className = `card ${item.isFailure ? "failure" : "waiting"}`;
      put(title.lastChild, item.since ? `since ${clock(item.since)}` : "");
      put(why, [item.problem?.Summary, ...item.reasons].filter(Boolean).join("\n"));
      remedies.show(item.problem ? remediesOf(item.problem) : []);
      words.show(mayDeploy(cluster.services.find(row => row.ID === item.id)?.Stack) ? item.task : undefined);
    });
    put(more, items.length > shownTroubles ? `and ${items.length - shownTroubles} more: swarmctl status lists all` : "");
  }});
}

const dismiss = item => act({
  title: "Dismiss this advice", verb: "Dismiss", path: "advice/dismiss", wish: () => ({name: item.ID}),
  same: () => command("status", "--dismiss", item.ID),
  cost: () => "It is hidden for all users, and the risk stays. swarmctl status --all still lists it.",
});

function adviceList() {
  const list = element("ul", {className: "troubles", ariaLabel: "Advice"});
  const create = item => element("li", {className: "card advice"},
    box("", element("strong", {}, "Advice "), ...isAdmin() ? [button("Dismiss", () => dismiss(item))] : []), element("p"), remedyList());
  return Object.assign(list, {show(items) {
    match(list, items.slice(0, shownTroubles), item => item.ID, create, (node, item) => {
      put(node.children[1], [item.Summary, ...item.Details].join("\n"));
      node.lastChild.show(item.Remedies);
    });
  }});
}

// Events are followed in all views, because each one hints that the view is out of date.
const eventList = element("ol", {className: "card events", tabIndex: 0, ariaLabel: "Events"});

export function showEvents(events) {
  const items = events.filter(event => event.time).slice(-shownEvents).map(({time, text}) =>
    element("li", {}, element("time", {dateTime: time}, clock(time)), text));
  if (!items.length) return;
  eventList.prepend(...items.reverse());
  while (eventList.children.length > shownEvents) eventList.lastChild.remove();
  lookSoon();
}

// What an administrator has yet to set up. Each line goes when it is done; "Hide" holds for this browser.
function firstSteps(closed) {
  const list = element("ol"), isHidden = () => Boolean(localStorage.hidesFirstSteps);
  const hide = button("Hide", () => { localStorage.hidesFirstSteps = "yes"; show(); });
  const part = Object.assign(section("Next steps", [hide], list), {className: "card steps", hidden: true});
  let taken = null;
  function show() {
    const stack = cluster.services.find(row => row.Stack)?.Stack ?? "", isEmpty = !cluster.services.length;
    const steps = [
      [isEmpty, "Deploy a stack", "#/deploy", "Paste a compose file, or choose one of the Apps."],
      [taken && !taken.hasDomain, "Give it a domain", stack ? `#/deploy/${encodeURIComponent(stack)}` : "#/deploy",
        "Point a name at this cluster, and add it in the stack's editor. It gets a certificate by itself."],
      [taken && !taken.hasKit, "Set up backups", "#/settings/backups", "One file then brings everything back on a new machine."],
      [taken && !taken.hasReceiver, "Get alerts", "#/settings/notifications", "Problems go to your phone, a chat or a mailbox."],
    ].filter(([isOpen]) => isOpen);
    match(list, steps, step => step[1], ([, title, , why]) => element("li", {}, link(title, ""), element("span", {}, why)),
      (node, [, , href]) => { node.firstChild.href = href; });
    part.hidden = isHidden() || !steps.length;
  }
  // Without an answer the list stays as it is: the page's summary reports a cluster that does not answer.
  if (!isHidden()) repeat(stepsSeconds, closed, () => read("setup/steps").then(found => { taken = found; show(); }, () => {}));
  return Object.assign(part, {show});
}

export const noServices = () => Object.assign(box("card", isAdmin() ? "There are no services yet." : "Your stacks have no services."),
  {show() { this.hidden = cluster.services.length > 0; }});

export function overviewView(closed) {
  const trouble = troubles(), advice = adviceList(), drawing = picture(), first = isAdmin() ? firstSteps(closed) : noServices();
  return {
    parts: [heading("Cluster", ...deployLink()), trouble, first, drawing, advice,
      curves({}, closed), section("Events", [], eventList)],
    async show(cluster) {
      trouble.show(cluster.troubles);
      advice.show(cluster.advice);
      first.show();
      drawing.show(cluster, await read("tasks"));
    },
  };
}

export function logsView(closed) {
  const log = logs({}, "cluster", closed);
  log.className = "tall";
  return {parts: [heading(isAdmin() ? "Logs of all services" : "Logs of the stacks that you deploy"), log]};
}
