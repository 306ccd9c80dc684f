// A stack's tab for the files of its volumes and bound folders, now or in a backup.
//
// A `place` is the query that names a path: `store`, `path`, and either `node` or `backup`.
import {act} from "./actions.js";
import {backupSeconds, fileSize, shortBackup, shortVolume} from "./data.js";
import {box, button, clock, command, commandLine, element, link, match, put, rowButton, say, section, table} from "./elements.js";
import {address, changeSeconds, post, read, repeat} from "./requests.js";
import {onlyIf} from "./rights.js";
import {stackAddress} from "./services.js";
import {editText, hasEditedText} from "./text.js";
import {upload, uploadList} from "./uploads.js";

const storesSeconds = 10, conflict = 409;

// Spells out line breaks and other invisible characters, so that no name can pass for another.
const shownName = name => name.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu,
  letter => ({"\n": "\\n", "\r": "\\r", "\t": "\\t"})[letter] ?? `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`);
const namesOf = path => path.split("/").filter(Boolean);
const below = (place, name) => ({...place, path: `/${[...namesOf(place.path), name].join("/")}`});
const lastName = ({path, store}) => shownName(namesOf(path).at(-1) ?? shortVolume(store));
const storeTitle = ({Name, Root, Node}) => shortVolume(Name) + (Root === "/" ? "" : Root) + (Node && ` on ${Node}`);
const fail = error => say(error.message);

// Without a path, the view begins at the top.
export const filesAddress = (stack, {store, node = "", backup = "", path = ""}) =>
  `${stackAddress(stack)}/files/${[store, node, backup, path].map(encodeURIComponent).join("/")}`;

// The parts of a dialog that precede a write. The form is not sent until the box is checked.
const writeWarnings = ({Databases}) => onlyIf(Databases.length, () => [
  element("p", {className: "busy"}, `These are the files of the running database ${Databases.join(", ")}. `
    + "Changing them can destroy its data. Stop the stack first, unless this is a file that the database does not use."),
  element("label", {className: "choice"}, element("input", {type: "checkbox", required: true}), "Write while the database runs"),
]);

// A name is never a path: `pattern` leaves out `.`, `..` and slashes.
const nameInput = value => element("input", {name: "name", value, required: true, spellcheck: false, autocapitalize: "off",
  autocomplete: "off", pattern: "(?!\\.\\.?$)[^\\/]+", title: "A name without a slash"});

async function download(place) {
  const {url} = await (await post(address("transfer", place), {})).json();
  element("a", {href: url, download: ""}).click();
}

// The changes to the files of `store`. `done` is called after each.
function changes(store, done) {
  const change = ({inputs = [], ...options}) =>
    act({inputs: [...inputs, ...writeWarnings(store)], same: () => "", outcome: () => [""], wish: () => ({}), done, ...options});
  // Returns whether the file would replace another. Throws if it cannot be written.
  async function isTaken(place, file) {
    const check = replace => post(address("files/check", {...place, bytes: file.size, replace}), {});
    try { await check(false); } catch (error) {
      if (error.status !== conflict) throw error;
      await check(true);
      return true;
    }
    return false;
  }
  return {
    makeFolder: folder => change({
      title: "New folder", verb: "Create", inputs: [["Name", nameInput("")]], path: ({name}) => address("files/folder", below(folder, name)),
    }),
    rename: (folder, former) => change({
      title: `Rename ${shownName(former)}`, verb: "Rename", inputs: [["New name", nameInput(former)]],
      path: ({name}) => address("files/rename", {...below(folder, former), to: below(folder, name).path}),
    }),
    remove: (place, kind) => change({
      title: `Delete ${lastName(place)}`, verb: "Delete", path: address("files/remove", place), isHarmful: true, seconds: backupSeconds,
      cost: () => `This deletes the ${{folder: "folder with everything in it", link: "link, and not what it points to"}[kind] ?? "file"}. `
        + "Only a backup can bring it back.",
      waiting: () => `${store.Node} is deleting it. That goes on if you close this.`,
    }),
    bringBack: ({backup, ...place}) => change({
      title: `Bring back ${lastName(place)}`, verb: "Bring back", seconds: backupSeconds,
      path: address("files/restore", {...place, node: store.NodeID, from: backup}),
      cost: () => `${shownName(place.path)} returns from the backup ${shortBackup(backup)} to ${storeTitle(store)}. `
        + "Whatever has that name now is kept in a folder next to it.",
      waiting: () => "The cluster is reading the backup. That goes on if you close this.",
      outcome: ({KeptAs}) => [`${lastName(place)} is back.${KeptAs ? ` The one that it replaces is now ${shownName(KeptAs)}.` : ""}`, "good"],
    }),
    async upload(folder, files) {
      const taken = [];
      for (const file of files) if (await isTaken(below(folder, file.name), file)) taken.push(file.name);
      const begin = () => {
        for (const file of files) upload(shownName(file.name), {...below(folder, file.name), replace: taken.includes(file.name)}, file, done);
        return true;
      };
      if (!taken.length && !store.Databases.length) return begin();
      change({title: `Upload to ${lastName(folder)}`, verb: taken.length ? "Replace" : "Upload", isHarmful: true, instead: begin,
        cost: () => taken.length ? `This replaces ${taken.map(shownName).join(", ")}.` : ""});
    },
  };
}

export function filesTab({name: stack}, closed) {
  // `folder` is the place on the screen, and `cursors` has the `after` of each of its pages so far.
  let stores = null, store = null, folder = null, cursors = [], reading = null, backupsOf = null;
  const canWrite = () => !store.WriteRefusal, isLive = () => canWrite() && !folder.backup, actions = () => changes(store, refresh);
  const hrefOf = place => filesAddress(stack, {...place, node: store.NodeID});
  const storeChoice = element("select", {name: "store", ariaLabel: "Volume or folder"});
  const timeChoice = element("select", {name: "backup", ariaLabel: "Now or a backup"});
  const picker = element("input", {type: "file", multiple: true, hidden: true}), trail = element("nav", {className: "trail", ariaLabel: "Path"});
  const uploading = button("Upload", () => picker.click(), "primary"), creating = button("New folder", () => actions().makeFolder(folder));
  const banner = element("p", {className: "card banner", role: "status"}), problem = element("p", {className: "bad cost", role: "alert"});
  const state = element("span", {className: "faint", role: "status"}), gaps = element("p", {className: "faint"}), line = commandLine();
  const previous = button("Previous", () => { cursors.pop(); refresh(); }), next = button("Next", null);
  const open = place => editText(lastName(place), place, writeWarnings(store), isLive() && refresh).catch(fail);
  function rowButtons({Name, Kind, place}) {
    const offer = (isOffered, title, action) => onlyIf(isOffered, () => rowButton(title, shownName(Name), action));
    return [
      ...offer(Kind === "file", isLive() ? "Edit" : "View", () => open(place)),
      ...offer(Kind !== "other", "Download", () => download(place).catch(fail)),
      ...offer(isLive(), "Rename", () => actions().rename(folder, Name)), ...offer(isLive(), "Delete", () => actions().remove(place, Kind)),
      ...offer(folder.backup && canWrite() && Kind !== "other", "Bring back", () => actions().bringBack(place)),
    ];
  }
  const list = table([
    {title: "Name", isLong: true, parts: ({Name, Kind, LinkTarget, place}) => [
      Kind === "folder" ? link(`${shownName(Name)}/`, hrefOf(place)) : shownName(Name),
      ...onlyIf(LinkTarget, () => element("span", {className: "faint"}, ` → ${shownName(LinkTarget)}`))]},
    {title: "Size", text: row => row.Kind === "file" && fileSize(row.Size)}, {title: "Changed", text: row => row.Modified && clock(row.Modified)},
    {title: "Owner", text: row => `${row.UID}:${row.GID}`}, {title: "", parts: rowButtons},
  ], "This folder is empty.", row => JSON.stringify([row.place, row.Kind]));
  const view = Object.assign(box("browser", box("heading", trail, box("controls", uploading, creating,
    button("Download folder", () => download(folder).catch(fail)), picker)), list, box("heading pager", state, box("controls", previous, next)), line),
  {hidden: true});
  const part = section("Files", [storeChoice, timeChoice, button("Refresh", () => readStores().then(refresh))], banner, uploadList, problem, view, gaps);

  async function refresh() {
    if (!folder || closed.aborted) return;
    reading?.abort();
    reading = new AbortController();
    const signal = AbortSignal.any([closed, reading.signal]), place = folder, page = cursors.at(-1);
    try {
      const {Entries, Total, Next} = await read(address("files/list", {...place, after: page?.after}), changeSeconds, signal);
      const first = page?.first ?? 0, end = first + Entries.length;
      list.show(Entries.map(entry => ({...entry, place: below(place, entry.Name)})));
      put(state, Next || page ? `${(first + 1).toLocaleString()} to ${end.toLocaleString()} of ${Total.toLocaleString()}` : "");
      [list.hidden, previous.hidden, next.hidden] = [false, !page, !Next];
      next.onclick = () => { cursors.push({after: Next, first: end}); refresh(); };
      put(problem, "");
    } catch (error) {
      if (signal.aborted) return;
      list.hidden = previous.hidden = next.hidden = true;
      put(state, "");
      put(problem, error.message);
    }
    list.inert = view.hidden = false;
  }

  function showTimes(backups) {
    const known = backups.map(row => [row.ID, `Backup of ${clock(row.Time)}${row.Node === store.Node ? "" : `, on ${row.Node}`}`]).reverse();
    const chosen = onlyIf(folder.backup && !backups.some(row => row.ID === folder.backup), () => [[folder.backup, "Backup"]]);
    match(timeChoice, [["", "Now"], ...chosen, ...known], ([id]) => id, ([value]) => element("option", {value}), (node, [, title]) => put(node, title));
    timeChoice.value = folder.backup ?? "";
  }

  // The managers read the repositories for each answer, so this asks once for each volume or folder.
  async function readBackups() {
    if (backupsOf?.name === store.Name) return showTimes(backupsOf.backups);
    const own = backupsOf = {name: store.Name, backups: []};
    showTimes([]);
    const {Backups, Warnings} = await read(address("files/backups", {store: own.name}), changeSeconds, closed)
      .catch(error => ({Backups: [], Warnings: [`The backups cannot be listed: ${error.message}`]}));
    if (backupsOf !== own) return;
    own.backups = Backups;
    showTimes(Backups);
    put(gaps, Warnings.join("\n"));
  }

  // Finds the store and the folder of the address.
  function locate() {
    const [name, node, backup, path] = location.hash.split("/").slice(4).map(decodeURIComponent);
    const holdsPath = row => !path || namesOf(row.Root).every((word, index) => word === namesOf(path)[index]);
    const named = stores.filter(row => row.Name === name && holdsPath(row));
    store = name ? named.find(row => row.NodeID === node) ?? named[0] : stores.find(row => !row.Databases.length) ?? stores[0];
    storeChoice.hidden = timeChoice.hidden = !store;
    if (!store) {
      folder = null;
      view.hidden = true;
      return put(gaps, name ? `This stack has no ${name} that you may open.` : "Its services have no volumes or bound folders.");
    }
    folder = {store: store.Name, ...backup ? {backup} : {node: store.NodeID}, path: path || store.Root};
    match(storeChoice, stores, row => row.Name + row.NodeID + row.Root, () => element("option"), (option, row) => put(option, storeTitle(row)));
    storeChoice.selectedIndex = stores.indexOf(store);
    uploading.hidden = creating.hidden = !isLive();
    put(banner, backup ? "This is a backup, which cannot be changed." + (canWrite() ? "" : ` Nothing can be brought back: ${store.WriteRefusal}`)
      : store.WriteRefusal ?? (store.Databases.length ? `The running database ${store.Databases.join(", ")} keeps its data here.` : ""));
  }

  // Shows the folder of the address.
  function follow() {
    if (!stores) return;
    locate();
    if (!store) return;
    const names = namesOf(folder.path), top = namesOf(store.Root).length;
    trail.replaceChildren(...[shortVolume(store.Name), ...names].map((name, depth) => depth < top || depth === names.length
      ? element("strong", {}, shownName(name)) : link(shownName(name), hrefOf({...folder, path: `/${names.slice(0, depth).join("/")}`}))));
    put(line, command("volume", "files", ...folder.backup ? ["--backup", shortBackup(folder.backup)] : [],
      `${store.Node && !folder.backup ? `${store.Node}/` : ""}${store.Name}:${folder.path}`));
    cursors = [];
    // The former folder's rows stay until the new ones arrive, but cannot be used.
    list.inert = true;
    readBackups();
    if (folder.backup || !store.ReadRefusal) return refresh();
    reading?.abort();
    view.hidden = true;
  }

  async function readStores() {
    const before = JSON.stringify([folder, store?.ReadRefusal, store?.WriteRefusal]), isFirst = !stores;
    try { stores = await read(address("files/stores", {name: stack}), changeSeconds, closed); } catch (error) { return put(problem, error.message); }
    locate();
    if (isFirst || before !== JSON.stringify([folder, store?.ReadRefusal, store?.WriteRefusal])) follow();
  }

  storeChoice.onchange = () => {
    const {Name, NodeID, Root} = stores[storeChoice.selectedIndex];
    location.hash = filesAddress(stack, {store: Name, node: NodeID, path: Root});
  };
  timeChoice.onchange = () => { location.hash = hrefOf({...folder, backup: timeChoice.value}); };
  picker.onchange = () => {
    actions().upload(folder, [...picker.files]).catch(fail);
    picker.value = "";
  };
  view.ondragover = event => { if (isLive()) event.preventDefault(); };
  view.ondrop = event => {
    event.preventDefault();
    if ([...event.dataTransfer.items].some(item => item.webkitGetAsEntry()?.isDirectory)) return say("A folder cannot be uploaded: drop its files.");
    if (event.dataTransfer.files.length) actions().upload(folder, [...event.dataTransfer.files]).catch(fail);
  };
  storeChoice.hidden = timeChoice.hidden = true;
  // A database may start while the tab is open.
  repeat(storesSeconds, closed, readStores);
  return {parts: [part], follow, hasDraft: hasEditedText};
}
