// A stack's tab for its volumes, folders and backups. Only administrators see and make backups.
import {act} from "./actions.js";
import {scaled} from "./curves.js";
import {
  box, button, clock, command, commandLine, element, field, link, longField, put, rowButton, section, table,
} from "./elements.js";
import {filesAddress} from "./files.js";
import {address, changeSeconds, post, read} from "./requests.js";
import {isAdmin, onlyIf} from "./rights.js";

export const backupSeconds = 6 * 3600;
const firstBackups = 20;

const isFolder = item => item.name.startsWith("/");
const placeOf = item => `${item.nodeID}/${item.name}`;
export const fileSize = bytes => scaled(bytes, 1000, ["B", "kB", "MB", "GB", "TB"]);
export const shortBackup = id => id.slice(0, 8);
// An image's volume has 64 digits as its name.
export const shortVolume = name => name.replace(/^([\da-f]{12})[\da-f]{52}$/, "$1…");

function backUp(item, repositories, done) {
  const choice = element("select", {name: "repository"}, ...repositories.map(name => element("option", {value: name}, name)));
  const hasSettings = item.savedBy === "x-backup";
  act({
    title: `Back up ${shortVolume(item.name)}`, verb: "Back up", path: "backups", seconds: backupSeconds, done,
    inputs: repositories.length > 1 && !hasSettings && !isFolder(item) ? [["Repository", choice]] : [],
    same: ({repository}) => isFolder(item) ? command("kit", "backup")
      : command("volume", "backup", ...repository ? ["--to", repository] : [], `${item.node}/${item.name}`),
    wish: ({repository}) => ({name: item.name, nodeID: item.nodeID, repository}),
    cost: () => (hasSettings ? "Its x-backup settings apply." : "Its containers are frozen for at most 10 seconds.")
      + (isFolder(item) ? " The command saves the rest of the recovery kit's data too." : " Keep rules never remove this backup."),
    waiting: () => `${item.node} is making the backup. It goes on if you close this.`,
    outcome: ({Snapshot, Repository, Companions = [], Live, Warning}) => [[
      `Saved ${[item.name, ...Companions].map(shortVolume).join(", ")} in ${Repository} as ${shortBackup(Snapshot)}.`,
      Live && "Files may have changed while they were read.", Warning].filter(Boolean).join("\n"), Live || Warning ? "busy" : "good"],
  });
}

// Without a backup, it undoes the last restore.
function restoreStack(name, backup, done) {
  const migrations = report => report.Migrations.map(step => `${step.Purpose}: ${step.Command}`);
  act({
    title: backup ? `Restore ${name}` : `Undo the last restore of ${name}`, verb: backup ? "Restore" : "Undo", path: "restore",
    isHarmful: true, seconds: backupSeconds, done, wish: () => ({name, backup, isDryRun: false}),
    same: () => command("stack", "restore", name, ...backup ? ["--at", shortBackup(backup)] : ["--undo"]),
    async asksCost() {
      const plan = await (await post("restore", {name, backup, isDryRun: true}, undefined, changeSeconds)).json();
      return ["The stack stops, and starts on this data. Its present data is kept aside.",
        ...plan.Data.map(item => `${shortVolume(item.Name)} on ${item.Node}: ${clock(item.Time)}`), ...plan.Warnings, ...migrations(plan)].join("\n");
    },
    waiting: () => "The cluster is restoring the data. It goes on if you close this.",
    outcome: report => [[`${report.Status}. To undo this: ${command("stack", "restore", name, "--undo", String(report.Number))}`,
      ...report.Warnings, ...migrations(report)].join("\n"), report.Warnings.length || report.Migrations.length ? "busy" : "good"],
  });
}

const backupTable = (stack, restore) => table([
  {title: "Time", text: row => clock(row.Time), mood: () => "name"}, {title: "Data", isLong: true, text: row => shortVolume(row.Volume)},
  field("Node", "Node"), {title: "Kind", text: row => (row.Scheduled ? "scheduled" : "manual") + (row.Live ? ", live" : "")},
  {title: "Size", text: row => row.Size === undefined ? "" : fileSize(row.Size)},
  longField("Repository", "Repository"), {title: "ID", text: row => shortBackup(row.ID)},
  {title: "", parts: row => [
    Object.assign(link("Files", filesAddress(stack, {store: row.Volume, backup: row.ID}), "button"), {ariaLabel: `Files of ${shortBackup(row.ID)}`}),
    rowButton("Restore stack", shortBackup(row.ID), () => restore(row.ID))]},
], "No backups were found.", row => row.Repository + row.ID);

export function dataTab({name}, closed) {
  // `backups` are newest first, and null until all repositories have been read.
  let data = null, backups = null, reading = null;
  // A volume may have moved since a backup, so the node counts only among namesakes.
  const itemOf = backup => data.items.filter(item => item.name === backup.Volume)
    .find((item, _, namesakes) => namesakes.length === 1 || item.node === backup.Node);
  const lastBackup = item => backups ? backups.find(row => itemOf(row) === item)?.Time : item.savedAt;
  const schedule = item => ({kit: "recovery kit", "x-backup": "x-backup"})[item.savedBy] ?? (item.note ? `none (${item.note})` : "none");
  const items = table([
    {title: "Name", isLong: true, text: item => shortVolume(item.name), mood: () => "name"}, field("Node", "node"), field("Size", "size"),
    {title: "Used by", isLong: true, text: item => item.services.join(", ")}, longField("Copy", "copy"),
    ...onlyIf(isAdmin(), () => ({title: "Schedule", isLong: true, text: schedule, mood: item => item.savedBy ? "" : "busy"})),
    {title: "Last backup", text: item => lastBackup(item) && clock(lastBackup(item))},
    {title: "Problems", isLong: true, text: item => item.problems, mood: () => "bad"},
    {title: "", parts: item => onlyIf(data.repositories.length && (item.savedBy || !isFolder(item)), () =>
      rowButton("Back up", item.name, () => backUp(data.items.find(row => placeOf(row) === placeOf(item)), data.repositories, refresh)))},
  ], `Its services have no volumes${isAdmin() ? " or folders" : ""}.`, placeOf);
  const restore = backup => restoreStack(name, backup, refresh);
  const list = backupTable(name, restore), line = commandLine(), problem = element("p", {className: "bad cost", role: "alert"});
  const [gaps, hint] = [0, 1].map(() => element("p", {className: "faint"}));
  const first = box("card", element("p", {}, "The cluster makes no backups yet. ", link("Set up backups", "#/settings/backups")));
  const undo = button("Undo restore", () => restore()), more = Object.assign(button("", null, "more"), {hidden: true});
  const saved = section("Backups", [undo], first, list, more, hint, line);
  function listBackups(all, number) {
    list.show(all.slice(0, number));
    put(more, `Show earlier backups (${all.length - number})`);
    more.hidden = all.length <= number;
    more.onclick = () => listBackups(all, 2 * number);
  }
  items.hidden = saved.hidden = list.hidden = true;
  async function showBackups(signal) {
    put(hint, "Reading the repositories…");
    const {Backups, Warnings} = await read(address("backups", {name}), changeSeconds, signal), newest = Backups.reverse().find(itemOf);
    if (!Warnings.length) backups = Backups;
    items.show(data.items);
    listBackups(Backups, firstBackups);
    list.hidden = false;
    put(problem, Warnings.join("\n"));
    put(hint, newest ? "This shows how a single one would be restored beside the present data:" : "");
    // A volume that is in use cannot be restored under its own name.
    put(line, newest ? command("volume", "restore", "--dry-run", "--at", shortBackup(newest.ID), "--as", `${newest.Volume}-restored`,
      `${itemOf(newest).node}/${newest.Volume}`) : "");
  }
  // There is no timer, because nodes measure their volumes and managers read the repositories for each answer.
  async function refresh() {
    reading?.abort();
    reading = new AbortController();
    const signal = AbortSignal.any([closed, reading.signal]);
    put(gaps, "Asking the nodes…");
    put(problem, "");
    try {
      [data, backups] = [await read(address("data", {name}), changeSeconds, signal), null];
      items.show(data.items);
      put(gaps, [...data.gaps, ...isAdmin() ? [] : ["Only administrators see bound folders, and list and make backups."]].join("\n"));
      [items.hidden, saved.hidden, first.hidden] = [false, !isAdmin() || !data.items.length, data.repositories.length > 0];
      undo.hidden = !data.isRestored;
      if (!saved.hidden && first.hidden) await showBackups(signal);
    } catch (error) {
      if (signal.aborted) return;
      for (const node of [gaps, hint]) put(node, "");
      put(problem, error.message);
    }
  }
  refresh();
  return {parts: [section(isAdmin() ? "Volumes and folders" : "Volumes", [button("Refresh", refresh)], items, gaps), saved, problem]};
}
