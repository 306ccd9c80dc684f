// Restarts and removes a stack, and lists the stacks that were removed.
import {act} from "./actions.js";
import {box, command, commandLine, count, element, link, put, rowButton, section, table} from "./elements.js";
import {isFollowed} from "./history.js";
import {address, changeSeconds, read} from "./requests.js";
import {deploysAny, isAdmin} from "./rights.js";

// The answer comes when all tasks have been replaced.
export const restartSeconds = 1800;

export const tick = (name, text, checked = false) =>
  element("label", {className: "choice"}, element("input", {name, type: "checkbox", checked}), text);

async function restartCost(name) {
  const {rounds, skipped} = await read(address("upkeep/restart", {name}));
  return [`The tasks are replaced as in an update, with the same images: ${rounds.map(round => round.join(", ")).join(", then ")}.`,
    ...skipped.map(line => `${line}, and is not restarted.`), "Volumes stay, but files outside of them end with their tasks."].join("\n");
}

export const restartStack = name => act({
  title: `Restart stack ${name}`, verb: "Restart", path: "upkeep/restart", seconds: restartSeconds,
  same: () => command("stack", "restart", name), wish: () => ({name}), asksCost: () => restartCost(name),
  waiting: () => "The tasks are being replaced. That goes on if you close this dialog.",
  outcome: () => [`Stack ${name} is restarted.`, "good"],
});

export function removeStack(name, services, source) {
  const choices = box("fields");
  let volumes = [];
  const ticked = values => volumes.filter(volume => values[volume.id]);
  act({
    title: `Remove stack ${name}`, verb: "Remove", path: "upkeep/remove", isHarmful: true, inputs: [choices], seconds: restartSeconds,
    same: values => command("stack", "rm", name)
      + (ticked(values).length ? ` && ${command("volume", "rm", ...ticked(values).map(volume => volume.reference))}` : ""),
    wish: values => ({name, volumes: ticked(values).map(volume => volume.id)}), done: () => { location.hash = "#/stacks"; },
    cost: values => `This removes ${count(services, "service")}, the stack's networks, secrets and configs, and its history. `
      + (ticked(values).length ? `The data of ${count(ticked(values).length, "volume")} is deleted for good. Other volumes, bound folders and backups stay.`
        : "Volumes stay.")
      + (isFollowed(source) && source.State !== "paused" ? " The next commit of its branch deploys it again." : ""),
    waiting: () => "The tasks are stopping.",
  });
  if (!isAdmin()) return;
  read(address("upkeep/volumes", {name}), changeSeconds).then(found => {
    volumes = found;
    choices.replaceChildren(...found.map(({id, reference, size}) => tick(id, `Also delete volume ${reference}${size ? ` (${size})` : ""}`)));
  }, error => choices.replaceChildren(element("p", {className: "faint"}, `Cannot list its volumes: ${error.message}`)));
}

const removeFiles = (name, done) => act({
  title: `Delete the files of ${name}`, verb: "Delete", path: "upkeep/files/remove", isHarmful: true, done,
  same: () => command("stack", "files", "--rm", name), wish: () => ({name}),
  cost: () => "Its last compose file and the files beside it are deleted for good. Its volumes and stored variables stay.",
});

// Hidden unless a removed stack has left files.
export function removedStacks() {
  const problem = element("p", {className: "bad"});
  const list = table([
    {title: "Stack", isLong: true, text: name => name, mood: () => "name"},
    {title: "", parts: name => [Object.assign(link("Deploy again", `#/deploy/${encodeURIComponent(name)}`, "button"), {ariaLabel: `Deploy ${name} again`}),
      rowButton("Delete the files", `of ${name}`, () => removeFiles(name, refresh))]},
  ], "", name => name);
  const part = section("Removed stacks", [], element("p", {className: "about"}, "The cluster keeps their last files."), list, problem,
    commandLine(command("stack", "ls", "--removed")));
  async function refresh() {
    try {
      const names = await read("upkeep/removed");
      list.show(names);
      put(problem, "");
      part.hidden = !names.length;
    } catch (error) {
      put(problem, error.message);
      part.hidden = false;
    }
  }
  part.hidden = true;
  if (deploysAny()) refresh();
  return part;
}
