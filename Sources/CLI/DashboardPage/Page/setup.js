// The settings, which are for administrators: each form does what one command does, and shows that command.
import {act, dialog} from "./actions.js";
import {backupSeconds, shortVolume} from "./data.js";
import {
  box, button, clock, command, commandLine, element, field, heading, link, longField, put, rowButton, say, section, table,
} from "./elements.js";
import {sourceMood, stackColumn, storySeconds} from "./history.js";
import {cluster} from "./page.js";
import {passwordAgain, usersSection} from "./people.js";
import {changeSeconds, post, read, repeat} from "./requests.js";
import {isAdmin} from "./rights.js";
import {stackAddress} from "./services.js";
import {signOnPart} from "./signon.js";

const kitFileName = "swarm.kit", kitSeconds = 600;

export const textInput = (name, properties = {}) =>
  element("input", {name, spellcheck: false, autocomplete: "off", autocapitalize: "off", ...properties});
// Browsers would otherwise fill in the password of the dashboard.
export const secretInput = (name, properties = {}) => textInput(name, {type: "password", autocomplete: "new-password", ...properties});
const choiceInput = (name, titles) =>
  element("select", {name}, ...Object.entries(titles).map(([value, title]) => element("option", {value}, title)));
export const labelled = (title, input, hint = "") => element("label", {}, title, input, ...hint ? [element("small", {}, hint)] : []);
export const moreFields = (...labels) => element("details", {}, element("summary", {}, "More"), box("fields", ...labels));
export const listedWords = text => text.split(/[\s,]+/).filter(Boolean);
export const optionWords = (option, ...values) => values.filter(Boolean).flatMap(value => [option, value]);
const messagePrefixes = {result: "", note: "NOTE: ", warning: "WARNING: "};
const messageLines = messages => messages.map(({kind, text}) => messagePrefixes[kind] + text);
export const printed = ({messages}) => [messageLines(messages).join("\n"), messages.some(({kind}) => kind === "warning") ? "busy" : "good"];

// Text to take elsewhere. Browsers allow the clipboard only with HTTPS and on this machine; one click selects it anyway.
export function copyable(title, text = "") {
  const code = element("code", {ariaLabel: title}, text);
  const copy = button("Copy", () => navigator.clipboard.writeText(code.textContent)
    .then(() => put(copy, "Copied"), () => getSelection().selectAllChildren(code)));
  return box("copyable", code, ...navigator.clipboard ? [copy] : []);
}

// A button that sends a request without asking first, because it changes no setting.
function tryButton(title, name, path, done) {
  const node = rowButton(title, name, async () => {
    if (node.ariaBusy === "true") return;
    node.ariaBusy = "true";
    await post(path, {name}).then(answer => answer.json()).then(answer => say(...printed(answer)), error => say(error.message));
    node.ariaBusy = "false";
    done();
  });
  return node;
}

// A section with a table that follows the server's rows.
function listSection(closed, {title, about, path, same, empty, key, controls, columns, rows = found => found}) {
  const problem = element("p", {className: "bad cost", role: "alert"});
  const list = Object.assign(table(columns(refresh), empty, key), {hidden: true});
  async function refresh() {
    try { list.show(rows(await read(path))); } catch (error) { return put(problem, error.message); }
    list.hidden = false;
    put(problem, "");
  }
  repeat(storySeconds, closed, refresh);
  return section(title, controls(refresh), element("p", {className: "about"}, about), list, problem, commandLine(same));
}

// MARK: Backups

// By the prefix of a location: the title, an example, and the variables with their titles. All but a region are required.
const storages = {
  "": ["A folder", "/mnt/backup", {}],
  "s3:": ["S3", "s3.example.com/bucket",
    {AWS_ACCESS_KEY_ID: "Access key", AWS_SECRET_ACCESS_KEY: "Secret key", AWS_DEFAULT_REGION: "Region (optional)"}],
  "sftp:": ["SFTP", "user@store.example.com:/backup", {}],
  "b2:": ["Backblaze B2", "bucket:path", {B2_ACCOUNT_ID: "Key ID", B2_ACCOUNT_KEY: "Application key"}],
  "azure:": ["Azure", "container:/path", {AZURE_ACCOUNT_NAME: "Account", AZURE_ACCOUNT_KEY: "Account key"}],
  "rest:": ["restic's REST server", "https://user:password@store.example.com/path", {}],
};

// The key is generated once for the form, and only the cluster and the kit keep it.
function sftpFields() {
  const key = element("input", {type: "hidden", name: "SSHKey"}), shown = copyable("Public key");
  post("setup/key", {}).then(answer => answer.json()).then(({text, publicKey}) => {
    key.value = text;
    put(shown.firstChild, publicKey);
  }, error => put(shown.firstChild, error.message));
  return [element("p", {}, "First add this new key to that user's authorized_keys on the server:"), shown, key,
    labelled("The server's host keys", element("textarea", {name: "KnownHosts", required: true, spellcheck: false, wrap: "off"}),
      "The lines that ssh-keyscan prints for it. For another port, the location is //user@server:port//path.")];
}

function storageFields(prefix) {
  if (prefix === "sftp:") return sftpFields();
  if (!prefix) return [element("small", {}, "Mount the same share there on every node. A disk of these machines is lost with them.")];
  return Object.entries(storages[prefix][2]).map(([name, title]) =>
    labelled(title, (name.endsWith("_KEY") ? secretInput : textInput)(name, {required: !name.endsWith("_REGION")})));
}

function saveKit({text}) {
  const href = URL.createObjectURL(new Blob([text], {type: "application/octet-stream"}));
  element("a", {href, download: kitFileName}).click();
  setTimeout(() => URL.revokeObjectURL(href), changeSeconds * 1000);
}

const kitOutcome = ({messages}) => [[`${kitFileName} is in your downloads. It opens all data and secrets: keep it safe, away from the cluster.`,
  ...messageLines(messages.filter(({kind}) => kind !== "note"))].join("\n"), "busy"];

async function costOfKit() {
  const {rows, warnings} = await read("setup/kit/preview", kitSeconds);
  const lines = rows.map(row => `${shortVolume(row.Name)} on ${row.Node}: `
    + (row.Size ? `${row.Size}, pause ${row.Pause}` : row.Note));
  return ["The cluster backs up its state after each change, and its data now and daily at 03:00 UTC."
    + (rows.length ? " Containers pause meanwhile:" : ""), ...lines, ...warnings].join("\n");
}

// With the `repository` of the present kit, it replaces the credentials.
function createKit(repository, done) {
  const kind = choiceInput("prefix", Object.fromEntries(Object.entries(storages).map(([prefix, [title]]) => [prefix, title])));
  const place = textInput("place", {required: true}), own = box("fields"), again = passwordAgain(), made = {};
  const authority = labelled("Certificate of the storage's authority", element("textarea", {name: "CACert", spellcheck: false}));
  kind.oninput = () => {
    place.placeholder = storages[kind.value][1];
    own.replaceChildren(...made[kind.value] ??= storageFields(kind.value));
    authority.hidden = authority.lastChild.disabled = ["", "sftp:"].includes(kind.value);
  };
  if (repository) [kind.value, place.value] = [Object.keys(storages).findLast(prefix => repository.startsWith(prefix)), repository];
  kind.oninput();
  const locationOf = ({prefix, place}) => (place.trim().startsWith(prefix) ? "" : prefix) + place.trim();
  const variablesOf = values => Object.keys(storages[values.prefix][2]).filter(name => values[name]);
  act({
    title: repository ? "Change the credentials" : "Set up backups", verb: repository ? "Save and download" : "Begin and download",
    path: "setup/kit", seconds: kitSeconds, asksCost: costOfKit,
    inputs: [["Storage", kind], ["Location", place], own,
      moreFields(labelled("Password of an existing repository", secretInput("Password"), "A new one gets a generated password."), authority),
      again.element],
    same: values => command("kit", "create", kitFileName, "--to", locationOf({...values, place: values.place || "LOCATION"}),
      ...optionWords("--env-file", variablesOf(values).length && "FILE"), ...optionWords("--password-file", values.Password && "FILE"),
      ...optionWords("--cacert", values.CACert && "FILE"), ...values.prefix === "sftp:" ? ["--identity", "KEY", "--known-hosts", "FILE"] : []),
    wish: values => ({password: again.value(), repository: {Location: locationOf(values), Password: values.Password || undefined,
      SSHKey: values.SSHKey, KnownHosts: values.KnownHosts, CACert: values.CACert || undefined,
      Env: Object.fromEntries(variablesOf(values).map(name => [name, values[name].trim()]))}}),
    waiting: () => "A manager is opening the storage.", outcome: kitOutcome,
    done(answer) { saveKit(answer); done(answer); },
  });
}

function downloadKit(repository) {
  const again = passwordAgain();
  act({
    title: "Download the recovery kit", verb: "Download", path: "setup/kit", seconds: kitSeconds, inputs: [again.element],
    same: () => command("kit", "create", kitFileName, "--to", repository), wish: () => ({password: again.value()}),
    cost: () => "It is the same kit as before. Whoever has the file can read all data and secrets.", outcome: kitOutcome, done: saveKit,
  });
}

function backupsPart(closed) {
  let repository;
  const about = element("p", {className: "about"}), state = element("p", {className: "cost", role: "status"});
  const problem = element("p", {className: "bad cost", role: "alert"}), [notes, hints] = [0, 1].map(() => element("p", {className: "faint"}));
  const list = table([
    {title: "Name", isLong: true, text: row => shortVolume(row.Name), mood: () => "name"}, field("Kind", "Kind"), field("Node", "Node"),
    longField("Used by", "UsedBy"),
    {title: "Last backup", text: row => row.SavedAt ? clock(row.SavedAt) : "none", mood: row => row.SavedAt ? "" : "busy"},
    longField("Note", "Note"),
  ], "", row => [row.Kind, row.Node, row.Name].join(" "));
  async function backUpFirst() {
    put(state, "The first backup is running. It goes on if you leave this page.");
    const answer = await post("setup/kit/first", {}, undefined, backupSeconds).then(found => found.json(), error => say(error.message));
    await refresh();
    put(state, messageLines(answer?.messages ?? []).join("\n"));
  }
  const create = button("", () => createKit(repository, ({messages}) => {
    put(hints, messageLines(messages.filter(({kind}) => kind === "note")).join("\n"));
    return repository ? refresh() : backUpFirst();
  }));
  const others = [
    button("Back up now", () => act({
      title: "Back up everything", verb: "Back up", path: "setup/kit/backup", seconds: backupSeconds, done: refresh, outcome: printed,
      same: () => command("kit", "backup"), cost: () => "Containers are frozen for at most 10 seconds.",
      waiting: () => "The nodes are making the backups. They go on if you close this.",
    })),
    button("Download the kit", () => downloadKit(repository)),
    button("End backups", () => act({
      title: "End the backups", verb: "End backups", path: "setup/kit/disable", isHarmful: true, done: refresh, outcome: printed,
      same: () => command("kit", "disable"), cost: () => "Only your kit's file then opens the saved states: download it first if you lack it. "
        + "You can set up backups to another storage afterwards.",
    })),
  ];
  for (const node of [list, create, ...others]) node.hidden = true;
  // There is no timer, because the managers read the repository for each answer.
  async function refresh() {
    put(notes, "Reading the repository…");
    try {
      const kit = await read("setup/kit", kitSeconds, closed);
      ({repository} = kit);
      for (const node of [list, ...others]) node.hidden = !repository;
      put(about, repository ? `The cluster backs up to ${repository}. To restore a stack, open its tab Data.`
        : "Nothing is backed up by a recovery kit yet. The kit is one small file, which brings back all stacks, secrets and data on a new machine.");
      list.show(kit.rows);
      put(problem, kit.problems.join("\n"));
      put(notes, kit.warnings.join("\n"));
    } catch (error) {
      put(problem, error.message);
      put(notes, "");
    }
    Object.assign(create, {hidden: false, className: repository ? "" : "primary", textContent: repository ? "Change the credentials" : "Set up backups"});
  }
  refresh();
  return [section("Backups", [...others, create], about, list, state, problem, notes, hints, commandLine(command("kit", "check")))];
}

// MARK: Notifications, registries and newer images

const addReceiver = done => act({
  title: "Add a receiver", verb: "Add", path: "setup/receivers", done, outcome: printed,
  inputs: [["Name", textInput("Name", {required: true, placeholder: "phone"})],
    labelled("URL", textInput("URL", {required: true, placeholder: "https://ntfy.example/topic"}),
      "A topic of ntfy, a webhook of Slack or Discord, https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID, "
      + "or smtp://USER@SERVER?from=ADDRESS&to=ADDRESS"),
    ["Token, or the mail server's password (optional)", secretInput("Token")],
    moreFields(labelled("Format", choiceInput("Format", {"": "By the URL", ntfy: "ntfy", slack: "Slack", discord: "Discord", telegram: "Telegram", json: "JSON"})),
      labelled("Interval of pings", textInput("Ping", {placeholder: "5m"}), "Instead of messages, for a service that alerts you when the pings stop."))],
  same: ({Name, Token, Format, Ping}) => command("notify", "add", ...optionWords("--format", Format), ...optionWords("--ping", Ping),
    ...Token ? ["--token-stdin"] : [], Name || "NAME", "URL"),
  wish: values => Object.fromEntries(Object.entries(values).filter(([, value]) => value)),
  cost: () => "The cluster keeps the URL as a secret, and never shows it again. A receiver of the same name is replaced.",
});

const notificationsPart = closed => [listSection(closed, {
  title: "Notifications", about: "A receiver gets one message when a problem lasts, and one when it ends.",
  path: "setup/receivers", same: command("notify", "ls"), empty: "Nobody is told of problems yet.", key: row => row.Name,
  controls: refresh => [button("Add a receiver", () => addReceiver(refresh), "primary")],
  columns: done => [
    {title: "Name", isLong: true, text: row => row.Name, mood: () => "name"}, field("Format", "Format"), field("Last message", "DeliveredAt"),
    field("Pending", "Pending"), longField("Status", "Status"),
    {title: "", parts: ({Name: name}) => [tryButton("Test", name, "setup/receivers/test", done), rowButton("Remove", name, () => act({
      title: `Remove receiver ${name}`, verb: "Remove", path: "setup/receivers/remove", isHarmful: true, done, outcome: () => [""],
      same: () => command("notify", "rm", name), wish: () => ({name}), cost: () => "It gets no further messages.",
    }))]},
  ],
})];

const addAccount = done => act({
  title: "Log in to a registry", verb: "Log in", path: "setup/registries", done, outcome: printed,
  inputs: [labelled("Registry", textInput("registry", {placeholder: "ghcr.io"}), "Leave it empty for Docker Hub."),
    ["User name", textInput("username", {required: true})], ["Password or token", secretInput("password", {required: true})]],
  same: ({registry, username}) => command("login", "--username", username || "NAME", ...registry ? [registry] : []),
  cost: () => "It replaces the cluster's account at that registry.", waiting: () => "A manager is trying the account.",
});

const registriesPart = closed => [listSection(closed, {
  title: "Registries", about: "All nodes pull private images with these accounts.",
  path: "setup/registries", same: command("registry", "ls"), empty: "The cluster has no accounts.", key: row => row.Registry,
  controls: refresh => [button("Add an account", () => addAccount(refresh), "primary")],
  columns: done => [
    {title: "Registry", isLong: true, text: row => row.Registry, mood: () => "name"}, longField("User", "Username"), field("Updated", "UpdatedAt"),
    {title: "", parts: ({Registry: name}) => [rowButton("Remove", name, () => act({
      title: `Log out from ${name}`, verb: "Remove", path: "setup/registries/remove", isHarmful: true, done, outcome: printed,
      same: () => command("logout", name), wish: () => ({name}), cost: () => "What runs keeps running, but nodes can pull no private images there.",
    }))]},
  ],
})];

function updatesPart(closed) {
  const state = element("span", {role: "status"});
  let interval = "off";
  const choose = done => act({
    title: "Check for newer images", verb: "Save", path: "setup/images", done, outcome: printed,
    inputs: [["How often", Object.assign(choiceInput("name", {hourly: "Hourly", daily: "Daily", weekly: "Weekly", off: "Never"}),
      {value: interval === "off" ? "daily" : interval})]],
    same: ({name}) => command("update", "--check-images", name), cost: () => "The check only tells you. It updates nothing.",
  });
  return [listSection(closed, {
    title: "Newer images", about: state, path: "setup/images", same: command("stack", "outdated"),
    empty: "No newer image is known.", key: row => row.Name,
    controls: refresh => [button("Change the check", () => choose(refresh), "primary")],
    columns: () => [{title: "Service", isLong: true, text: row => row.Name, mood: () => "name",
      href: row => row.Stack ? `${stackAddress(row.Stack)}/updates` : "#/services"}, longField("Image", "Image"),
    {title: "Newer", isLong: true, text: row => [...row.NewerDigest ? ["the same tag"] : [], ...row.NewerImages].join(", ")}],
    rows({Check, Services}) {
      interval = Check;
      put(state, Check === "off" ? "The regular check is off." : `The cluster checks ${Check}, and notifies of each newer image.`);
      return Services.filter(row => row.NewerDigest || row.NewerImages.length);
    },
  })];
}

// MARK: Git, and the rights of deployers

const exceptionFields = () => [labelled("Host names that it may use", textInput("hosts", {placeholder: "shop.example.com"})),
  labelled("Ports that it may publish", textInput("ports", {placeholder: "8080, 53/udp"}))];
const exceptionsOf = ({name, hosts, ports, asItRuns = false}) => ({name, hosts: listedWords(hosts), ports: listedWords(ports), asItRuns});
const allowCommand = ({name, hosts, ports, asItRuns}) => command("stack", "allow", name || "STACK",
  ...optionWords("--host", ...hosts), ...optionWords("--port", ...ports), ...asItRuns ? ["--as-it-runs"] : []);

const allowStack = (name = "") => act({
  title: "Allow a stack more", verb: "Allow", path: "setup/allow",
  inputs: [["Stack", textInput("name", {required: true, value: name})],
    element("label", {className: "choice"}, element("input", {name: "asItRuns", type: "checkbox"}), "Everything that it uses now"),
    ...exceptionFields()],
  same: values => allowCommand(exceptionsOf(values)), wish: exceptionsOf,
  cost: () => "This holds for the stack's deployers and its repository. If the stack binds folders of the nodes or is privileged, "
    + "what it uses now can amount to root on them.",
  outcome: answer => answer.messages.length ? printed(answer) : ["Nothing new was allowed.", "good"],
});

function showDeployKey(name, key, done) {
  const node = dialog(`The deploy key of ${name}`, "", box("fields",
    element("p", {}, "Add this to the repository as a deploy key that can only read. The private half never leaves the managers."),
    copyable("Deploy key", key), commandLine(command("git", "key", name)),
    box("controls", button("Close", () => node.close()), button("I have added it", () =>
      post("setup/git/sync", {name}).then(() => { node.close(); done(); }, error => say(error.message)), "primary"))));
}

export function followRepository() {
  let name;
  const open = () => { location.hash = stackAddress(name); };
  act({
    title: "A stack from git", verb: "Follow", path: "setup/git", outcome: printed,
    inputs: [["Stack", textInput("name", {required: true})],
      labelled("Repository", textInput("URL", {required: true, placeholder: "git@git.example:acme/shop.git"}),
        "An SSH address gets a deploy key. A private HTTPS address needs a token."),
      ["Branch", textInput("Branch", {required: true, value: "main"})], ...exceptionFields(),
      moreFields(labelled("Token", secretInput("Token")), labelled("User name for the token", textInput("Username", {placeholder: "git"})),
        labelled("Compose file", textInput("file", {placeholder: "compose.yml"})))],
    same: values => (listedWords(values.hosts + values.ports).length ? `${allowCommand(exceptionsOf(values))} && ` : "")
      + command("git", "follow", values.name || "STACK", values.URL || "URL", "--branch", values.Branch, ...optionWords("-c", values.file),
        ...optionWords("--username", values.Username), ...values.Token ? ["--token-stdin"] : []),
    wish(values) {
      ({name} = values);
      return {exceptions: exceptionsOf(values), settings: {URL: values.URL.trim(), Branch: values.Branch, Token: values.Token || undefined,
        Username: values.Username || undefined, Files: values.file ? [values.file] : undefined}};
    },
    cost: () => "The managers deploy each new commit, and roll it back if it fails. Its variables go into the stack's tab Variables."
      + (cluster.services.some(row => row.Stack) ? " A stack of that name is replaced by the repository's." : ""),
    done: ({publicKey}) => publicKey ? showDeployKey(name, publicKey, open) : open(),
  });
}

const allowSection = () => section("What a stack may use", [button("Allow a stack more", () => allowStack())],
  element("p", {className: "about"}, "Deployers and repositories may use only what belongs to their stack. "
    + "Host names and ports need your permission."));

const gitPart = closed => [listSection(closed, {
  title: "Stacks from git", about: "The managers poll each repository once a minute.", path: "sources", same: command("git", "ls"),
  empty: "No stack follows a repository.", key: row => row.Stack, rows: found => found.filter(row => row.Kind === "followed"),
  controls: () => [button("Follow a repository", followRepository, "primary")],
  columns: done => [stackColumn, longField("Repository", "URL"), longField("Branch", "Branch"),
    {title: "State", text: row => row.State, mood: sourceMood},
    {title: "", parts: ({Stack: name, DeployKey}) => [
      ...DeployKey ? [rowButton("Deploy key", `of ${name}`, () => showDeployKey(name, DeployKey, done))] : [],
      tryButton("Poll", name, "setup/git/sync", done), rowButton("Unfollow", name, () => act({
        title: `Unfollow the repository of ${name}`, verb: "Unfollow", path: "setup/git/unfollow", isHarmful: true, done, outcome: printed,
        same: () => command("git", "unfollow", name), wish: () => ({name}),
        cost: () => "The stack keeps running. Its previews are removed, and its deploy key and webhook end.",
      }))]}],
}), allowSection()];

// MARK: Machines, and the view

function showJoinLine({text}) {
  const node = dialog("Add a machine", "", box("fields",
    element("p", {}, "Install the package swarmd on the new machine, and run this there as root within 24 hours:"),
    copyable("Command for the new machine", text),
    element("p", {}, "The machines must reach each other at the ports 2377/tcp and 4789/udp, unless your cluster has other ones."),
    box("controls", button("Close", () => node.close()))));
}

export const addMachine = () => act({
  title: "Add a machine", verb: "Show the command", path: "setup/join", done: showJoinLine, outcome: printed,
  inputs: [["Role", choiceInput("name", {worker: "Worker", manager: "Manager"})]],
  same: ({name}) => command("token", name, "--expires", "24h"),
  cost: ({name}) => name === "worker" ? "A worker runs tasks." : "A manager runs tasks too, and has all of the cluster's secrets. "
    + "Have one manager or three: two stop if either fails.",
});

const settingsParts = {
  backups: ["Backups", backupsPart], notifications: ["Notifications", notificationsPart],
  users: ["Users", closed => [usersSection(closed), allowSection()]], signon: ["Single sign-on", signOnPart], git: ["Git", gitPart],
  registries: ["Registries", registriesPart], updates: ["Updates", updatesPart],
};

export function settingsView(closed, id) {
  if (!isAdmin()) return {parts: [heading("Settings"), element("p", {}, "This page is for administrators.")]};
  const chosen = Object.hasOwn(settingsParts, id) ? id : "backups";
  const links = Object.entries(settingsParts).map(([word, [title]]) =>
    Object.assign(link(title, `#/settings/${word}`), {ariaCurrent: word === chosen ? "page" : null}));
  return {parts: [heading("Settings"), element("div", {className: "parts", role: "navigation", ariaLabel: "Settings"}, ...links),
    ...settingsParts[chosen][1](closed)]};
}
