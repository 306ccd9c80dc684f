// A stack's tab for newer images. Registries are asked only at a click.
import {act} from "./actions.js";
import {button, clock, command, commandLine, element, link, put, rowButton, say, section, table} from "./elements.js";
import {storySeconds} from "./history.js";
import {address, changeSeconds, post, read, repeat} from "./requests.js";
import {isAdmin, mayDeploy, onlyIf} from "./rights.js";

const shortDigest = digest => digest?.split(":").pop().slice(0, 12);

// The managers name the data only to the stack's deployers.
function backupsBeforeUpdate({Saved, Unsaved}) {
  if (!Saved) return "Only data with x-backup or in a recovery kit is backed up first.";
  return (Saved.length ? `The managers first back up ${Saved.join(", ")}.` : "Nothing is backed up first.")
    + (Unsaved.length ? ` Neither x-backup nor a recovery kit protects ${Unsaved.join(", ")}.` : "");
}

function takeImages(stack, rows, backups, done) {
  const services = rows.map(row => row.Name), images = [...new Set(rows.map(row => row.Image))];
  const skips = [...new Set(rows.map(row => row.SkippedBecause).filter(Boolean))];
  act({
    title: `Update ${services.join(", ")}`, verb: "Update", path: "stack/update", done,
    same: () => command("stack", "update", stack.name, ...services), wish: () => ({name: stack.name, services}),
    cost: () => `${backups}\nThe tasks are replaced with the newest ${images.join(", ")}. If that fails, they are rolled back, `
      + "but a database that has already run on the new image keeps it. No rollback undoes changes of data."
      + skips.map(reason => `\nAutomatic updates skip it: ${reason}.`).join(""),
  });
}

// Services with the same image may share a migration, so they are updated together.
const takeImage = (stack, row, rows, backups, done) =>
  takeImages(stack, rows.filter(other => other.CanUpdate && other.Image === row.Image), backups, done);

// Asks the registries, and then offers all newer images.
export function updateImagesButton(stack) {
  const node = button("Update images", async () => {
    if (node.ariaBusy === "true") return;
    node.ariaBusy = "true";
    try {
      const found = await (await post("stack/outdated", {name: stack.name})).json();
      const rows = found.Services.filter(row => row.CanUpdate && !row.Updating && !row.LeftOutBecause);
      const others = found.Services.filter(row => !rows.includes(row) && (row.Error || row.NewerDigest))
        .map(row => `${row.Name}: ${row.Error ?? row.LeftOutBecause ?? "see the tab Updates"}`);
      if (others.length) say(others.join("\n"), "busy");
      else if (!rows.length) say(`No tag of ${stack.name} has a newer image.`, "good");
      if (rows.length) takeImages(stack, rows, backupsBeforeUpdate(found), stack.refresh);
    } catch (error) { say(error.message); }
    node.ariaBusy = "false";
  });
  return node;
}

const newerTags = row => [
  ...row.NewerImages.map(image => image === row.NewMajorImage ? row.NewMajorWarning : `image: ${image}`),
  ...row.NewMinorWarning ? [row.NewMinorWarning] : [],
  ...row.UncomparedBecause ? [`Cannot compare tags: ${row.UncomparedBecause}.`] : [],
].join(" · ");

export function imagesTab(stack, closed) {
  // The answer of a click is not stored. It holds for each service until that runs another image.
  let asked = null, rows = [], backups = "";
  const {name} = stack, problem = element("p", {className: "bad"}), state = element("p", {className: "faint", role: "status"});
  const list = table([
    {title: "Service", text: row => row.Name}, {title: "Image", isLong: true, text: row => row.Image},
    {title: "Running", text: row => shortDigest(row.RunningDigest)},
    {title: "Newer image", text: row => shortDigest(row.NewerDigest)},
    {title: "Newer tags, for the file", isLong: true, text: newerTags},
    {title: "Auto-update", text: row => row.AutoUpdate},
    {title: "Note", isLong: true, text: row => row.Updating ? "Updating…" : row.Error ?? (row.SkippedBecause && `No automatic update: ${row.SkippedBecause}`)},
    {title: "", parts: row => onlyIf(row.CanUpdate && !row.Updating && mayDeploy(name), () => rowButton("Update", row.Name,
      () => takeImage(stack, rows.find(other => other.Name === row.Name), rows, backups, refresh)))},
  ], "This stack has no images to check.", row => row.Name);
  async function refresh() {
    let stored;
    try { stored = await read(address("outdated", {name})); } catch (error) { return put(problem, error.message); }
    put(problem, "");
    // A stored finding of the same digest also knows how its update has ended.
    rows = stored.Services.map(row => asked?.Services.find(own => own.Name === row.Name && own.RunningDigest === row.RunningDigest
      && !row.Updating && (!row.NewerDigest || own.NewerDigest !== row.NewerDigest)) ?? row);
    backups = backupsBeforeUpdate(stored);
    list.show(rows);
    const time = asked?.CheckedAt ?? stored.CheckedAt;
    put(state, (time ? `Checked at ${clock(time)}. ` : "Not checked yet. ")
      + (stored.Check === "off" ? "The regular check is off." : `The cluster checks ${stored.Check}.`));
  }
  const check = button("Check now", async () => {
    if (check.ariaBusy === "true") return;
    check.ariaBusy = "true";
    try {
      asked = await (await post("stack/outdated", {name}, undefined, changeSeconds)).json();
      await refresh();
    } catch (error) { say(error.message); }
    check.ariaBusy = "false";
  });
  const schedule = onlyIf(isAdmin(), () => link("Check regularly", "#/settings/updates", "button"));
  repeat(storySeconds, closed, refresh);
  return {parts: [section("Newer images", [...schedule, ...onlyIf(mayDeploy(name), () => check)], list, problem, state,
    commandLine(command("stack", "outdated", name)))]};
}
