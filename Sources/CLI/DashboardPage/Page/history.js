// The list of stacks, and a stack's source, deployments, previews, revisions and activity.
import {act} from "./actions.js";
import {addressList} from "./application.js";
import {
  box, button, clock, command, count, element, facts, field, heading, link, longField, put, rowButton, section, table,
} from "./elements.js";
import {read, repeat} from "./requests.js";
import {isAdmin, mayDeploy, onlyIf} from "./rights.js";
import {isTroubled, problemMood, serviceMood, stackAddress} from "./services.js";
import {followRepository} from "./setup.js";
import {deployLink} from "./stacks.js";
import {removedStacks} from "./upkeep.js";

export const storySeconds = 5;

const sourceMoods = {deployed: "good", failed: "bad", unreachable: "bad"};
const shortCommit = commit => commit?.slice(0, 12) ?? "";
const commitText = run => run && `${shortCommit(run.Commit)} ${run.Subject}`;
// Anybody can write any name into a commit, so the user who pushed it is named too.
const authorText = (committer, user) => !committer ? user : !user || user === "git" ? committer : `${committer} (${user})`;
const sourceText = source => source && (source.PreviewOf ? `preview of ${source.PreviewOf}` : source.URL ?? "git push");
export const sourceMood = source =>
  `state ${source.State === "deployed" && problemMood("stack", source.Stack) || sourceMoods[source.State] || "busy"}`;
export const stackColumn = {title: "Stack", text: row => row.Stack, href: row => stackAddress(row.Stack), stack: row => row.Stack};
const sourceColumns = [
  longField("Branch", "Branch"), {title: "Commit", isLong: true, text: row => commitText(row.Restored ?? row.Deployed)},
  {title: "Author", isLong: true, text: row => (row.Restored ?? row.Deployed)?.Author},
  {title: "State", text: row => row.State, mood: row => row.State && sourceMood(row)},
];
const breaking = texts => texts.flatMap((text, index) => index ? [element("br"), text] : [text]);
// A wildcard is no address that a browser can open.
export const siteLinks = texts => texts.filter(text => /^https?:\/\//.test(text)).map(text => text.includes("*") ? text : link(text, text));
const attemptTitles = {deploying: "Being deployed", failed: "Failed commit", held: "Held commit"};
const foldedDigests = lines => lines.length ? [element("details", {className: "digests"},
  element("summary", {}, "Digests"), ...breaking(lines))] : [];
const revisionChanges = row => [...breaking(row.changes), ...foldedDigests(row.exactChanges)];

export function stacksView(closed) {
  const problem = element("p", {className: "bad"});
  const list = table([
    stackColumn,
    {title: "Services", mood: row => `state ${problemMood("stack", row.Stack) ?? row.mood}`,
      text: row => count(row.services, "service") + (row.troubled ? `, ${row.troubled} in trouble` : "")
        + (inMaintenance.includes(row.Stack) ? ", in maintenance" : "") + (row.isStopped ? ", stopped" : "")},
    {title: "Addresses", isLong: true, parts: row => breaking(row.addresses)},
    {title: "Source", isLong: true, text: row => row.Kind && sourceText(row)}, ...sourceColumns,
  ], "There are no stacks.", row => row.Stack);
  let services = [], sources = [], inMaintenance = [], urls = {};
  function show() {
    const names = new Set([...services, ...sources].map(row => row.Stack).filter(Boolean));
    list.show([...names].sort().map(Stack => {
      const own = services.filter(row => row.Stack === Stack);
      const mood = inMaintenance.includes(Stack) || own.some(row => serviceMood(row) === "busy") ? "busy" : own.length ? "good" : "past";
      const isStopped = own.some(row => row.Stopped), addresses = addressList([...new Set(own.flatMap(row => urls[row.Name] ?? []))], own);
      return {...sources.find(row => row.Stack === Stack), Stack, mood: isStopped ? "past" : mood, services: own.length,
        troubled: own.filter(isTroubled).length, isStopped, addresses};
    }));
  }
  repeat(storySeconds, closed, () => Promise.all([read("sources"), read("editor/addresses")]).then(found => {
    [sources, urls] = found;
    put(problem, "");
    show();
  }, error => put(problem, `Cannot list the stacks' sources and addresses: ${error.message}`)));
  return {
    parts: [heading("Stacks", ...onlyIf(isAdmin(), () => button("From git", followRepository)), ...deployLink()), list, problem,
      removedStacks()],
    show(cluster) {
      ({services, inMaintenance} = cluster);
      show();
    },
  };
}

export const isFollowed = source => Boolean(source) && source.Kind !== "pushed";

const rollBackStack = (name, revision, source, done, caution) => act({
  title: `Roll back ${name} to revision ${revision.number}`, verb: "Roll back", path: "stack/rollback", done, isHarmful: Boolean(caution),
  same: ({allowsLoss}) => command("stack", "rollback", ...allowsLoss ? ["--allow-loss"] : [], "--to", revision.number, name),
  wish: ({allowsLoss}) => ({name, revision: revision.number, allowsLoss}),
  consent: "Roll back anyway, even if that leaves the database half migrated",
  cost: () => [...caution ? [`${caution}.`] : [], ...revision.subject ? [`The stack returns to the commit "${revision.subject}" by ${revision.committer}.`] : [],
    ...revision.rollback, "Networks, secrets, configs and volumes stay as they are.",
    ...isFollowed(source) ? ["The stack no longer follows its branch, until you resume it."] : []].join("\n"),
});

// Returns to the revision that has worked before a failed deployment.
export const undoDeployment = ({name, story: {revisions, source, undoing}, refresh}) =>
  rollBackStack(name, revisions.find(row => row.number === undoing.revision), source, refresh, undoing.caution);

function toggleFollowing(name, source, done) {
  const [verb, cost] = source.State === "paused" ? ["Resume", `The head of ${source.Branch} is deployed, and so are later commits.`]
    : ["Pause", "New commits are not deployed until you resume. What runs keeps running."];
  act({
    title: `${verb} following ${source.Branch}`, verb, path: `stack/${verb.toLowerCase()}`, done,
    same: () => command("git", verb.toLowerCase(), name), wish: () => ({name}), cost: () => cost,
  });
}

const retryCommit = (name, source, done) => act({
  title: `Deploy ${source.Branch} again`, verb: "Deploy", path: "stack/retry", done,
  same: () => command("git", "sync", "--deploy", name), wish: () => ({name}),
  cost: () => `The head of ${source.Branch} is deployed again. That overwrites what was changed by hand.`,
});

const approveCommit = (name, source, done) => act({
  title: `Approve ${commitText(source.Attempt)}`, verb: "Approve", path: "stack/approve", done, isHarmful: true,
  same: () => command("stack", "approve", name, shortCommit(source.Attempt.Commit)),
  wish: () => ({name, commit: source.Attempt.Commit}), cost: () => source.Why ?? "",
});

const cancelDeployment = ({Stack, ID}, done) => act({
  title: `Stop the deployment of ${Stack}`, verb: "Stop", path: "stack/cancel", done, isHarmful: true,
  same: () => command("stack", "cancel", "--deployment", ID, Stack), wish: () => ({name: Stack, deployment: ID}),
  cost: () => "No further step begins, and nothing is undone. Services that were changed go on with their updates.",
});

const retryDeployment = ({Stack, ID, RollsBack}, done) => act({
  title: `Retry the deployment of ${Stack}`, verb: "Retry", path: "stack/retry", done,
  same: () => command("stack", "retry", Stack), wish: () => ({name: Stack, deployment: ID}),
  cost: () => "The managers deploy the same services again, and run the hooks that have not completed."
    + (RollsBack ? " If that fails, it is rolled back." : ""),
});

const stepMoods = {done: "good", failed: "bad", running: "busy"};
const shownSeconds = milliseconds => `${(milliseconds / 1000).toFixed(1)} s`;
const phaseMoods = {succeeded: "good", failed: "bad"};
const tookText = ({CreatedAt, EndedAt}) => EndedAt && shownSeconds(new Date(EndedAt) - new Date(CreatedAt));
const deployedCommit = ({Commit, CommitSubject}) => commitText(Commit && {Commit, Subject: CommitSubject});

// One deployment. Its steps and log are folded away once it has succeeded.
function deploymentPart(name, refresh, rollBack) {
  let shown = null;
  const about = facts(), warnings = element("p", {className: "cost busy"}), error = element("p", {className: "cost bad"});
  const steps = table([
    {title: "Step", isLong: true, text: row => `${row.Kind} ${row.Subject}`},
    {title: "State", text: row => row.State, mood: row => `state ${stepMoods[row.State] ?? "past"}`},
    {title: "At", text: row => row.Began === undefined ? "" : shownSeconds(row.Began)},
    {title: "Took", text: row => row.Ended === undefined ? "" : shownSeconds(row.Ended - (row.Began ?? row.Ended))},
  ], "No step has begun.", row => row.index);
  const log = element("pre", {className: "output", tabIndex: 0, ariaLabel: "Log of the deployment"});
  const details = element("details", {}, element("summary", {}, mayDeploy(name) ? "Steps and log" : "Steps"), steps, log);
  const stop = button("Stop deploying", () => cancelDeployment(shown, refresh));
  const retry = button("Retry", () => retryDeployment(shown, refresh));
  const undo = button("Roll back", rollBack);
  const part = section("Deployment", mayDeploy(name) ? [stop, undo, retry] : [], box("card story", about, warnings, error), details);
  return Object.assign(part, {hidden: true, tabIndex: -1, show(deployment, isUndoable) {
    part.hidden = !deployment;
    if (!deployment) return;
    const {ID, CreatedAt, EndedAt, Phase, Message = ""} = deployment;
    if (ID !== shown?.ID) details.open = Phase !== "succeeded";
    [shown, stop.hidden, retry.hidden] = [deployment, Boolean(EndedAt), !deployment.CanRetry];
    undo.hidden = !isUndoable;
    about.show([["State", deployment.state], ["Commit", deployedCommit(deployment)],
      ["Author", authorText(deployment.CommitAuthor, deployment.Author)], ["Started", clock(CreatedAt)], ["Took", tookText(deployment)]]);
    about.querySelector("dd").className = `state ${phaseMoods[Phase] ?? "busy"}`;
    put(warnings, (deployment.Warnings ?? []).join("\n"));
    put(error, Message);
    steps.show(deployment.Steps.map((step, index) => ({...step, index}))
      .sort((a, b) => (a.Began ?? Number.MAX_SAFE_INTEGER) - (b.Began ?? Number.MAX_SAFE_INTEGER)));
    const isAtEnd = log.scrollTop + log.clientHeight >= log.scrollHeight - 1;
    put(log, (deployment.Log ?? []).join("\n"));
    if (isAtEnd) log.scrollTop = log.scrollHeight;
  }});
}

const activityTable = () => table([
  {title: "Time", text: row => clock(row.Time)}, field("User", "User"), longField("From", "Origin"), longField("Action", "Action"),
  longField("Subject", "Subject"), {title: "Details", isLong: true, parts: row =>
    [element("span", {className: row.Refusal ? "bad" : ""}, row.Summary), ...foldedDigests(row.Digests ? [row.Digests] : [])]},
], "");

// The stack's git source with its state and its actions. It is hidden for other stacks.
export function sourcePart(stack) {
  const about = facts(), why = element("p", {className: "cost"}), drift = element("p", {className: "cost busy"});
  const [approve, retry, follow] = [["Approve", approveCommit], ["Deploy again", retryCommit], ["", toggleFollowing]]
    .map(([title, action]) => button(title, () => action(stack.name, stack.story.source, stack.refresh)));
  const part = section("Source", mayDeploy(stack.name) ? [approve, retry, follow] : [], box("card story", about, why, drift));
  return Object.assign(part, {hidden: true, show({source, drift: changes}) {
    part.hidden = !source;
    if (!source) return;
    const run = source.Restored ?? source.Deployed;
    // The state is that of the attempt, if there is one, and must not be taken for that of the commit that runs.
    const attempt = source.Attempt && [attemptTitles[source.State] ?? "Next commit", commitText(source.Attempt)];
    about.show([["From", sourceText(source)], ["Branch", source.Branch], ["Running commit", commitText(run)],
      ["Author", run?.Author], ["Deployed", run && `${clock(run.Time)} by ${run.By}`], ...attempt ? [attempt] : [],
      ["State", attempt && source.State in attemptTitles ? "" : source.State]]);
    put(why, source.State !== "drifted" && source.Why || "");
    why.className = `cost ${sourceMoods[source.State] ?? "busy"}`;
    put(drift, changes.length ? ["Changed by hand since this commit:", ...changes].join("\n") : "");
    put(follow, source.State === "paused" ? "Resume" : "Pause");
    follow.hidden = !isFollowed(source);
    retry.hidden = !isFollowed(source) || !["failed", "drifted"].includes(source.State);
    approve.hidden = !isFollowed(source) || source.State !== "held" || !source.Attempt;
  }});
}

export function deploymentsTab(stack) {
  // The ID of the deployment that the user has chosen, if it is not the running or last one.
  let chosen = null;
  const choose = id => { chosen = id === stack.story.presentDeployment ? null : id; show(stack); details.focus(); };
  const details = deploymentPart(stack.name, () => { chosen = null; stack.refresh(); }, () => undoDeployment(stack));
  const list = table([
    {title: "Started", text: row => clock(row.CreatedAt), mood: () => "name"},
    {title: "State", isLong: true, text: row => row.state, mood: row => `state ${phaseMoods[row.Phase] ?? "busy"}`},
    {title: "Commit", isLong: true, text: deployedCommit},
    {title: "Author", isLong: true, text: row => authorText(row.CommitAuthor, row.Author)}, {title: "Took", text: tookText},
    {title: "", parts: row => [row.isShown ? element("span", {className: "faint"}, "shown")
      : rowButton("Show", `the deployment of ${clock(row.CreatedAt)}`, () => choose(row.ID))]},
  ], "No deployment is recorded. Docker's client leaves no record.");
  const previews = table([stackColumn, ...sourceColumns, {title: "Address", isLong: true, parts: row =>
    breaking(siteLinks(row.Deployed?.Addresses ?? []))},
  ], "", row => row.Stack);
  const skipped = element("p", {className: "faint"}), previewPart = section("Previews", [], previews, skipped);
  const changed = element("p", {className: "card"}, "The stack was rolled back or changed after its last deployment. ",
    link("Show its revisions", `${stackAddress(stack.name)}/history`));
  const listPart = section("Recent deployments", [], list);
  function show({story}) {
    listPart.hidden = !story || story.deployments.length === 1 && Boolean(story.presentDeployment);
    changed.hidden = !story?.deployments.length || Boolean(story.presentDeployment);
    put(skipped, story?.source?.SkippedPreviews.join("\n") ?? "");
    previewPart.hidden = !story?.previews.length && !skipped.textContent;
    if (!story) return;
    const all = story.deployments.map(({view, state}) => ({...view, state}));
    const shown = all.find(row => row.ID === chosen) ?? all.find(row => row.ID === story.presentDeployment);
    details.show(shown, story.undoing && shown?.ID === story.presentDeployment);
    list.show(all.map(row => ({...row, isShown: row === shown})));
    previews.show(story.previews);
  }
  return {parts: [changed, details, listPart, previewPart], show};
}

export function historyTab(stack) {
  const rollBack = number =>
    rollBackStack(stack.name, stack.story.revisions.find(row => row.number === number), stack.story.source, stack.refresh);
  const revisions = table([
    {title: "Revision", text: row => String(row.number)}, {title: "Since", text: row => clock(row.since)},
    {title: "Author", isLong: true, text: row => authorText(row.committer, row.author)},
    {title: "Commit", isLong: true, text: row => commitText(row.commit && {Commit: row.commit, Subject: row.subject ?? ""})},
    {title: "Changes", isLong: true, parts: revisionChanges},
    {title: "Failed", isLong: true, text: row => row.failed.join(", "), mood: () => "bad"},
    {title: "", parts: ({number, rollback}) =>
      mayDeploy(stack.name) && rollback.length ? [rowButton("Roll back", `to revision ${number}`, () => rollBack(number))] : []},
  ], "It has no revisions.", row => row.number);
  const activity = activityTable(), activityPart = section("Activity", [], activity);
  return {parts: [section("Revisions", [], revisions), activityPart], show({story}) {
    activityPart.hidden = !story?.activity.length;
    if (!story) return;
    revisions.show(story.revisions);
    activity.show(story.activity);
  }};
}
