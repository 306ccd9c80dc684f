// The clicks of scenarios/cluster/test_dashboard_files.py, which names one of the stories.
/* global all, composeText, confirmWith, devTools, enter, given, openTab, press, see, shootSizes, text, type, until */
const {address, ask, read} = await import("./requests.js");
const {stack} = given;
const noDialog = () => until("the end of the dialog", () => !document.querySelector("dialog"));
const names = () => all(".browser td[data-title=Name]").map(node => node.innerText);
const seeNames = (...wanted) => until(`the files ${wanted}`, () => !all(".browser .table")[0].inert && names().join() === wanted.join());

async function shoot(name) {
  if (document.getElementById("markup")) throw new Error(`${location.hash} has a user's markup`);
  await shootSizes(`${given.pictures}/week-${name}`);
}

async function choose(name, title) {
  const option = await until(title, () => all(`select[name=${name}] option`).find(node => node.text.startsWith(title)));
  option.selected = true;
  option.parentNode.dispatchEvent(new Event("change"));
}

async function openStack(tab) {
  await press("Stacks");
  await press(stack);
  await openTab(tab);
}

async function openVolume(name) {
  await choose("store", `${stack}_${name} on n2`);
  await see(".trail", `${stack}_${name}`);
}

function pick(name, content) {
  const transfer = new DataTransfer(), picker = all("[type=file]")[0];
  transfer.items.add(new File([content], name));
  picker.files = transfer.files;
  picker.dispatchEvent(new Event("change"));
}

async function edit(name) {
  await press(`Edit ${name}`);
  const mirror = await until("the editor", () => all(".CodeMirror")[0]?.CodeMirror);
  mirror.replaceRange("edited ", {line: 0, ch: 0});
  return mirror;
}

async function deployDraft() {
  await press("Show the difference");
  await see("[role=status]", "Deploying changes this");
  await press("Deploy");
}

async function continueWith(offer, verb, same) {
  const button = await until("the offer", () => all("td button").find(node => (node.ariaLabel ?? node.innerText).startsWith(offer)), 60);
  await shoot(`${given.story}-offers`);
  button.click();
  await see(".cost", "will continue on");
  await see(".command", same);
  all("[type=checkbox]")[0]?.click();
  await shoot(given.story);
  await press(verb);
  await see("#notice", "continues on", 90);
}

const stories = {
  async dump() {
    await openStack("Files");
    await openVolume("data");
    await see(".banner", "running database shop_db");
    pick("dump.sql", "");
    await see("form", "can destroy its data");
    await press("Upload");
    await shoot("database");
    // Without the checked box, the dialog has stayed.
    await press("Cancel");
    await noDialog();
    if (names().includes("dump.sql")) throw new Error("the upload has not waited for the box");

    await openVolume("import");
    await seeNames();
    const rows = Array.from({length: 200000}, (_, number) => `${number}\ta teapot for the customer ${number}\n`).join("");
    const slowly = {offline: false, latency: 0, downloadThroughput: -1, uploadThroughput: 1e6};
    await devTools("Network.enable");
    await devTools("Network.emulateNetworkConditions", slowly);
    pick("dump.sql", `CREATE TABLE orders (id int, item text);\nCOPY orders FROM stdin;\n${rows}\\.\n`);
    await until("a part of the upload", () => all("progress").some(bar => bar.position > 0 && bar.position < 1));
    await shoot("upload");
    await seeNames("dump.sql");

    await openTab("Overview");
    await press("shop_db");
    await press("Shell in shop_db.1");
    await until("the focus in the shell", () => document.activeElement.matches(".screen textarea"));
    await enter("psql -U postgres -v ON_ERROR_STOP=1 -f /import/dump.sql; exit $((40 + $?))");
    await see("[role=status]", "40", 60);
  },
  async picture() {
    await devTools("Page.setDownloadBehavior", {behavior: "allow", downloadPath: given.downloads});
    await openStack("Files");
    await openVolume("uploads");
    await press("2027/");
    await press("Delete teapot.png");
    await press("Delete");
    await noDialog();
    await seeNames();
    await choose("backup", "Backup of");
    await seeNames("teapot.png");
    await shoot("backup");
    await press("Download teapot.png");
    await press("Bring back teapot.png");
    await shoot("bring-back");
    await press("Bring back");
    await see("#notice", "teapot.png is back", 60);
    history.back();
    await see(".browser", "Rename");
    await seeNames("teapot.png");
    await openTab("Data");
    await press("Files of " + (await until("a backup", () => text("td[data-title=ID]"))));
    await seeNames("2027/");
  },
  async release() {
    await openStack("Overview");
    await press("Edit");
    const source = await until("the stack's text", composeText);
    await type("[name=compose]", source.replace("httpd -f -h /uploads", "httpd -f -h /gone"));
    await deployDraft();
    await see(".ways .remedies", "Roll back", 90);
    await shoot("failed");
    await press("Read its log");
    await see(".log", "/gone");
    await shoot("log");
    await press("Close");
    await noDialog();
    await press("Roll back");
    await shoot("rollback");
    await confirmWith("Roll back", "swarmctl service rollback shop_web");
    window.confirm = () => true;
    await openStack("Deployments");
    await see("#panel", "was rolled back or changed", 60);
    if (text("#panel").includes("Retry")) throw new Error("the failed deployment is still on top");
    await shoot("rolled-back");
  },
  async texts() {
    const odd = given.odd.replace("\n", "\\n");
    await openStack("Files");
    await seeNames("many/", odd, "binary", "dos", "latin", "mixed");
    await shoot("names");
    for (const name of given.names) {
      await edit(name);
      if (name === "dos") await shoot("editor");
      await press("Save");
      await noDialog();
    }
    (await edit("latin")).replaceRange("€", {line: 0, ch: 0});
    await press("Save");
    await see("[role=alert]", "Latin-1 has no €");
    window.confirm = () => true;
    await press("Close");
    await noDialog();
    await press("Edit binary");
    await see("#notice", "This file is binary");

    pick("raced", "first");
    await edit("raced");
    const [{Name: store, NodeID: node}] = await read(`files/stores?name=${stack}`);
    await ask(address("transfer", {store, node, path: "/raced", replace: true}), {method: "PUT", body: "another"});
    await press("Save");
    await see("[role=alert]", "Nothing was saved");
    await press("Close");
    await noDialog();
    pick("raced", "other");
    await see("form", "This replaces raced");
    await press("Replace");
    await noDialog();

    await press(`Rename ${odd}`);
    await shoot("rename");
    await type("[name=name]", "plain.html");
    await press("Rename");
    await noDialog();
    await press("New folder");
    await type("[name=name]", "new <b>");
    await press("Create");
    await noDialog();
    await seeNames("many/", "new <b>/", "binary", "dos", "latin", "mixed", "plain.html", "raced");
    await press("many/");
    for (const [button, page, first] of [["", "1 to 200", "1000"], ["Next", "201 to 400", "1200"], ["Next", "401 to 450", "1400"],
      ["Previous", "201 to 400", "1200"]]) {
      if (button) await press(button);
      await until(page, () => text(".pager").startsWith(`${page} of 450`) && names()[0] === first);
    }
  },
  async image() {
    await openStack("Overview");
    await press(`${stack}_web`);
    await press("Update");
    await type("[name=image]", "box:2");
    await confirmWith("Update", `swarmctl stack edit ${stack}`);
    await see("[role=status]", "The file now has box:2");
    await deployDraft();
    await see("[role=status]", "Deployed", 90);
  },
  async volume() {
    await openStack("Overview");
    await continueWith("Use the volume", "Use", `n2/${stack}_uploads`);
  },
  async empty() {
    await openStack("Overview");
    await continueWith("Start empty", "Start empty", "--empty");
  },
  async lost() {
    await see(".remedies", `See what ${stack}_web waits for`, 120);
    await shoot("lost-node");
    await press(`See what ${stack}_web waits for`);
    await continueWith("Use the backup", "Use", "--backup");
  },
};

await see("h1", "Cluster");
return stories[given.story]();
