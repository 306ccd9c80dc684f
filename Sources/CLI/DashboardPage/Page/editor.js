// The parts of the editor: a stack's files in CodeMirror, fields for their variables, and the form that adds a domain.
import {box, button, element, match, put, rowButton} from "./elements.js";
import {post} from "./requests.js";

const exampleStack = "Paste a compose file, such as:\n\nservices:\n  web:\n    image: nginx\n    x-http: shop.example.com";
const passwordBytes = 16, loadedLibraries = new Map();
let offeredDraft = {};

// Loads the script and the style sheet of an embedded library, once. `title` names its use in an error.
// The libraries are classic scripts, which add their names to `window`.
export function loadLibrary(library, title) {
  const load = (name, properties) => new Promise((resolve, reject) => {
    const node = element(name, {...properties, onload: resolve, onerror() {
      node.remove();
      loadedLibraries.delete(library);
      reject(new Error(`The ${title} cannot be loaded: the dashboard does not answer.`));
    }});
    document.head.append(node);
  });
  if (!loadedLibraries.has(library)) {
    loadedLibraries.set(library,
      Promise.all([load("script", {src: `${library}.js`}), load("link", {rel: "stylesheet", href: `${library}.css`})]));
  }
  return loadedLibraries.get(library);
}

// Opens the editor with a new stack: its `compose`, and optionally `name`, `files`, `variables`, `notes` and `template`.
export function openEditor(draft) {
  offeredDraft = draft;
  location.hash = "#/deploy";
}

// Opens a stack's editor with another image for the service of that key.
export function editImage(stack, service, image) {
  offeredDraft = {newImage: {service, image}};
  location.hash = `#/deploy/${encodeURIComponent(stack)}`;
}

export function takeOfferedDraft() {
  const draft = offeredDraft;
  offeredDraft = {};
  return draft;
}

// Lets Enter in a field press its own button, and not the form's.
function onEnter(fields, action) {
  for (const field of fields) field.onkeydown = event => { if (event.key === "Enter") { event.preventDefault(); action.click(); } };
}

const editorInput = properties => element("input", {spellcheck: false, autocomplete: "off", autocapitalize: "off", ...properties});
export const modeOf = name => /\.ya?ml$/.test(name) ? "yaml" : /(^|\.)(env|ini|properties)$/.test(name) ? "properties" : "null";

// One CodeMirror for all files of a stack. `open` fills it, once the library is loaded.
export function fileEditor(onChange) {
  // Each file's `doc`, by name, with the `deployed` text if the stack certainly has one. The first is the compose file.
  const files = new Map(), removed = new Set();
  let mirror = null, shown = "", first = "", takesFiles = false, wanted = [], unmark = () => {};
  // The bound paths that can be files or folders, and those of them that have a volume or that the user has called folders.
  let binds = [];
  const deployedFolders = new Set(), chosenFolders = new Set(), kinds = box("kinds");
  const tabs = element("div", {className: "controls switch", role: "group", ariaLabel: "Files"}), place = box("code");
  const newName = editorInput({name: "file", placeholder: "nginx.conf", ariaLabel: "Name of a new file"});
  const add = button("Add a file", () => { create(newName.value.trim().replace(/^(\.\/)+/, "")); newName.value = ""; });
  const remove = button("Remove this file", () => {
    files.delete(shown);
    removed.add(shown);
    turnTo(first);
    onChange();
  });
  const adding = Object.assign(box("controls", newName, add, remove), {hidden: true});
  onEnter([newName], add);
  const textOf = name => files.get(name)?.doc.getValue() ?? "";
  // An empty .env is only offered.
  const names = () => [...files.keys()].filter(name => name !== ".env" || textOf(name) || wanted.includes(name) || files.get(name).isKept);
  const isMissing = name => ![...files.keys()].some(other => other === name || other.startsWith(`${name}/`));
  // A name like that of a file is a folder only if the user says so.
  const isFolder = name => !files.has(name) && (deployedFolders.has(name) || chosenFolders.has(name) || !wanted.includes(name));
  function kindRow(name) {
    const folder = button(`${name} is a folder`, () => { chosenFolders.add(name); show(); onChange(); });
    const note = element("span", {className: "faint"}, `${name} becomes an empty folder, which is kept in a volume.`);
    return Object.assign(box("controls", note, button(`Add ${name}`, () => create(name), "busy"), folder,
      button(`${name} is a file`, () => create(name))), {ariaLabel: `Kind of ${name}`, role: "group"});
  }
  function showKind(row, name) {
    const [note, add, folder, file] = row.children;
    note.hidden = file.hidden = !isFolder(name);
    add.hidden = isFolder(name);
    folder.hidden = isFolder(name) || !binds.includes(name);
  }
  function show() {
    match(tabs, [...files.keys()], name => name, name => button(name, () => turnTo(name)),
      (node, name) => { node.ariaPressed = String(name === shown); });
    const open = [...new Set([...wanted, ...binds])].filter(name => isMissing(name) && !(binds.includes(name) && deployedFolders.has(name)));
    match(kinds, takesFiles ? open : [], name => name, kindRow, showKind);
    [adding.hidden, remove.hidden] = [!takesFiles, shown === first || shown === ".env"];
    place.dataset.hint = textOf(shown) ? "" : shown === first ? exampleStack : shown === ".env" ? "NAME=value" : "";
  }
  function turnTo(name) {
    shown = name;
    if (mirror.getDoc() !== files.get(name).doc) mirror.swapDoc(files.get(name).doc);
    mirror.setOption("screenReaderLabel", `${name}. Escape and then Tab leaves it.`);
    show();
  }
  function create(name) {
    if (!name) return newName.focus();
    if (!files.has(name)) files.set(name, {doc: window.CodeMirror.Doc("", modeOf(name))});
    removed.delete(name);
    turnTo(name);
    mirror.focus();
    onChange();
  }
  function jumpTo(name, line, ch = 0) {
    turnTo(name);
    mirror.setCursor({line: line - 1, ch});
    mirror.scrollIntoView(null, mirror.defaultTextHeight() * 4);
  }
  return Object.assign(box("files", tabs, place, kinds, adding), {
    // `isDeployed` says that the stack has these texts.
    open(source, isDeployed) {
      [first, takesFiles] = [source.name, source.takesFiles];
      for (const name of source.folders ?? []) deployedFolders.add(name);
      const others = Object.entries({...takesFiles && {".env": ""}, ...source.files}).sort(([a], [b]) => a < b ? -1 : 1);
      for (const [name, text] of [[first, source.compose ?? ""], ...others]) {
        const doc = window.CodeMirror.Doc(text, name === first ? "yaml" : modeOf(name));
        const isKept = name === first || name in (source.files ?? {});
        files.set(name, {doc, isKept, opened: doc.getValue(), deployed: isDeployed && isKept ? doc.getValue() : undefined});
      }
      mirror = window.CodeMirror(place, {value: files.get(first).doc, lineNumbers: true, indentUnit: 2, tabSize: 2, extraKeys: {
        Tab: () => mirror.execCommand(mirror.somethingSelected() ? "indentMore" : "insertSoftTab"), "Shift-Tab": "indentLess"}});
      // Tab moves the focus as usual after Escape, and until another key has been pressed here.
      let isLeaving = true;
      mirror.on("keydown", (_, event) => {
        if (event.key === "Tab") event.codemirrorIgnore = isLeaving;
        else if (event.key !== "Shift") isLeaving = event.key === "Escape";
      });
      mirror.on("blur", () => { isLeaving = true; });
      for (const event of ["mousedown", "inputRead"]) mirror.on(event, () => { isLeaving = false; });
      mirror.on("change", () => { unmark(); show(); onChange(); });
      turnTo(first);
    },
    main: () => ({name: first, compose: textOf(first), dotEnv: textOf(".env")}),
    changes: () => ({compose: textOf(first), removed: [...removed], folders: binds.filter(isFolder), files: Object.fromEntries(
      names().filter(name => name !== first && textOf(name) !== files.get(name).deployed).map(name => [name, textOf(name)]))}),
    isEdited: () => [...files].some(([name, file]) => textOf(name) !== (file.opened ?? "")),
    // Notes that a deployment has begun, and returns the function that notes its success.
    send() {
      const sent = names().map(name => [files.get(name), textOf(name)]);
      for (const [file, text] of sent) if (text !== file.deployed) [file.deployed, file.isKept] = [undefined, true];
      const folders = binds.filter(isFolder);
      return () => {
        for (const [file, text] of sent) file.opened = text;
        for (const name of folders) deployedFolders.add(name);
        show();
      };
    },
    // Takes over the lines that a deployment adds to .env, so that the next one does not remove them.
    completeDotEnv(text) {
      const doc = files.get(".env")?.doc;
      if (text && doc && doc.getValue() !== text.replaceAll("\r\n", "\n")) doc.setValue(text);
    },
    suggest(outline) {
      wanted = outline.files;
      binds = outline.binds;
      show();
    },
    replace(text, line) {
      files.get(first).doc.setValue(text);
      jumpTo(first, line);
      onChange();
    },
    // Shows a message of the form FILE:LINE:COLUMN: TEXT below its line. Returns the function that goes there.
    mark(message) {
      const [, name, number, column, text] = message.match(/^(.+?):(\d+)(?::(\d+))?: (.*)/) ?? [], doc = files.get(name)?.doc;
      if (!doc) return null;
      unmark();
      const line = doc.addLineClass(Math.min(number - 1, doc.lastLine()), "background", "faulty");
      const note = doc.addLineWidget(line, element("div", {className: "fault", role: "alert"}, text), {noHScroll: true});
      unmark = () => { note.clear(); doc.removeLineClass(line, "background"); unmark = () => {}; };
      return () => jumpTo(name, Number(number), (column ?? 1) - 1);
    },
  });
}

// Hexadecimal, so that it needs no escapes in a URL or a command.
const newPassword = () => [...crypto.getRandomValues(new Uint8Array(passwordBytes))].map(byte => byte.toString(16).padStart(2, "0")).join("");

// A field for each variable of the text. Those that have a value or a default are folded away.
export function variableFields(given = {}) {
  // Fields stay while their variable is missing from the text, so that an edit does not lose a password.
  const fields = new Map(), needed = box("variables"), optional = box("variables"), title = element("summary");
  const folded = element("details", {}, title, optional);
  let listed = [];
  const filled = () => listed.filter(({name, node}) => node.input.value || given[name] === "" && !node.isStored);
  function fieldOf(name) {
    // A compose file's folder is `.` here.
    const input = editorInput({ariaLabel: name, value: Object.hasOwn(given, name) ? given[name] : name === "PWD" ? "." : ""});
    input.dataset.variable = name;
    const generate = rowButton("Generate", name, () => {
      input.value = newPassword();
      input.dispatchEvent(new Event("input", {bubbles: true}));
    });
    return Object.assign(box("", element("label", {}, element("code", {}, name), input), generate), {input});
  }
  const part = element("section", {className: "card", ariaLabel: "Variables", hidden: true}, element("h2", {}, "Variables"), needed, folded,
    element("p", {className: "faint"}, "The deployment stores these values, and they are not shown again."));
  return Object.assign(part, {
    show(variables, stored, dotEnv) {
      // A filled field overrides its line, so that pasting an example's .env does not replace a generated password.
      const lines = [...dotEnv.matchAll(/^\s*(?:export\s+)?([\w.-]+)\s*[=:]/gm)].map(line => line[1]);
      const overriding = lines.filter(name => fields.get(name)?.input.value);
      // A template's env files may use variables too.
      const others = [...new Set([...Object.keys(given), ...overriding])]
        .filter(name => !variables.some(known => known.name === name)).map(name => ({name}));
      const rows = [...variables, ...others].map(({name, fallback}) => {
        const node = fields.get(name) ?? fields.set(name, fieldOf(name)).get(name), isStored = stored.includes(name) && !node.isSent;
        // A value that was meant for a new stack must not replace the password of the stack that is now named.
        if (isStored && !node.isStored) node.input.value = "";
        node.isStored = isStored;
        node.input.placeholder = isStored ? "as stored" : fallback ?? "";
        return {name, node, isNeeded: !isStored && (fallback === undefined || Object.hasOwn(given, name))};
      });
      for (const [parent, own] of [[needed, rows.filter(row => row.isNeeded)], [optional, rows.filter(row => !row.isNeeded)]]) {
        const nodes = own.map(row => row.node);
        if (nodes.length !== parent.children.length || nodes.some((node, index) => node !== parent.children[index])) parent.replaceChildren(...nodes);
      }
      put(title, `${optional.children.length} with a value or a default`);
      [listed, part.hidden, folded.hidden] = [rows, !rows.length, !optional.children.length];
    },
    // A field cannot hold the line breaks of a template's value.
    values: () => Object.fromEntries(filled().map(({name, node: {input}}) =>
      [name, Object.hasOwn(given, name) && input.value === given[name].replace(/[\r\n]/g, "") ? given[name] : input.value])),
    send() { for (const {node} of filled()) node.isSent = true; },
  });
}

// `text` returns the compose file for the server, which writes `x-http` into it.
export function domainFields(text, files) {
  const service = element("select", {name: "service"}), host = editorInput({name: "domain", placeholder: "shop.example.com", inputMode: "url"});
  const port = editorInput({name: "port", placeholder: "automatic", inputMode: "numeric"}), problem = element("p", {className: "bad", role: "alert"});
  async function addDomain() {
    const asked = text(), number = port.value.trim() ? Number(port.value) : undefined;
    put(problem, "");
    if (number !== undefined && !(Number.isInteger(number) && number > 0 && number < 65536)) throw new Error("A port is a number from 1 to 65535.");
    const wish = {...asked, service: service.value, host: host.value.trim().replace(/^https?:\/\/|\/$/g, ""), port: number};
    const edit = await (await post("editor/domain", wish)).json();
    if (asked.compose !== text().compose) throw new Error("The text has changed meanwhile: try again.");
    files.replace(edit.compose, edit.line);
    host.value = port.value = "";
  }
  const add = button("Add the domain", () => addDomain().catch(error => { put(problem, error.message); files.mark(error.message)?.(); }));
  onEnter([host, port], add);
  const part = element("section", {className: "card", ariaLabel: "Domain", hidden: true}, element("h2", {}, "Domain"),
    box("domain", ...[["Service", service], ["Host name", host], ["Container's port", port]].map(pair => element("label", {}, ...pair)), add), problem);
  // These fields are no part of the draft.
  part.oninput = event => event.stopPropagation();
  return Object.assign(part, {
    show(services) {
      match(service, services, name => name, name => element("option", {}, name), () => {});
      part.hidden = !services.length;
    },
    // Adds a host name that is still in its field.
    settle: async () => host.value.trim() && addDomain(),
  });
}
