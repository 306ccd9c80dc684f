// The clicks of scenarios/cluster/test_dashboard.py, which names one of the stories.
/* global all, confirmWith, devTools, given, logIn, openTab, press, see, shootSizes, text, type, until */
const {stack} = given;
const keyCodes = {Tab: 9, End: 35, Home: 36, ArrowLeft: 37, ArrowRight: 39};
const strike = key => devTools("Input.dispatchKeyEvent", {type: "rawKeyDown", key, windowsVirtualKeyCode: keyCodes[key]});
const buttons = () => all("#view button, #view .button").filter(node => node.checkVisibility()).map(node => node.innerText);

// Fails if the page has a variable's value, or has taken a user's text for markup.
async function check(name) {
  const fields = all("input, textarea").map(node => node.value);
  if (/hunter/.test(document.body.textContent + fields)) throw new Error(`${location.hash} has a value:\n${document.body.innerText}`);
  if (document.getElementById("markup")) throw new Error(`${location.hash} has a user's markup`);
  await shootSizes(`${given.pictures}/${given.story}-${name}`);
}

const stories = {
  async tabs() {
    const isAt = (title, content) => until(`the tab ${title}`, () => text("[aria-selected=true]") === title
      && document.activeElement.innerText === title && text("#panel").includes(content));
    await see(".sites a", `http://${stack}.test`);
    await see(".sites", `→ ${stack}_web`);
    all("#view .button")[0].focus();
    for (const [key, title, content] of [
      ["Tab", "Overview", "Usage"], ["ArrowRight", "Deployments", "succeeded"], ["ArrowRight", "Logs", "<i id=markup>serves</i>"],
      ["End", "History", "Roll back"],
    ]) {
      await strike(key);
      await isAt(title, content);
      await check(title);
    }
    history.back();
    await isAt("Logs", "serves");
    history.forward();
    await isAt("History", "Revisions");
    for (const [key, title] of [["ArrowRight", "Overview"], ["ArrowLeft", "History"], ["ArrowLeft", "Data"], ["Home", "Overview"]]) {
      await strike(key);
      await isAt(title, "");
    }
    await strike("Tab");
    await until("the focus in the panel", () => document.activeElement.id === "panel");
    await openTab("Deployments");
    const last = text(".story");
    await press("Show");
    await until("the first deployment", () => text(".story") !== last);
    await press("Services");
    await see("h1", "Services");
    history.back();
    await see("#panel", "Recent deployments");
  },
  async deployer() {
    await press("New variable");
    await type("[name=variable]", "<b id=markup>");
    await press("Save");
    await see("[role=alert]", "a name consists of");
    await type("[name=variable]", "SPARE");
    await type("[name=value]", "x");
    await check("new");
    await confirmWith("Save", `swarmctl stack env set ${stack} SPARE=VALUE`);
    await press("Change KEY");
    await type("[name=value]", given.value);
    await confirmWith("Save", "KEY=VALUE");
    await see("#panel", "Stored KEY");
    await check("variables");
    await press("Remove SPARE");
    await confirmWith("Remove", `swarmctl stack env rm ${stack} SPARE`);
    await press("Edit and deploy");
    await press("Show the difference");
    await see(".output", "KEY");
    await check("difference");
    await press("Deploy");
    await press(stack);
    await openTab("Data");
    await see("#panel", `${stack}_data`);
    if (buttons().includes("Back up")) throw new Error("a deployer is offered a backup");
    await press("Maintenance");
    await type("[name=page]", given.page);
    await type("[name=allow]", "office");
    await press("Start maintenance");
    await see("[role=alert]", "office");
    await type("[name=allow]", "192.0.2.0/24, 198.51.100.7");
    await confirmWith("Start maintenance", `maintenance on --page FILE --allow 192.0.2.0/24 --allow 198.51.100.7 ${stack}`);
    await see(".banner", "except from 192.0.2.0/24");
  },
  async updates() {
    await see("#panel", "Not checked yet");
    await press("Check now");
    await see("#panel table", "web:1.1");
    await check("found");
    await press(`Update ${stack}_web`);
    await see("p", `Nothing is backed up first. Neither x-backup nor a recovery kit protects volume ${stack}_data.`);
    await confirmWith("Update", `swarmctl stack update ${stack} ${stack}_web`);
    await see("#panel table", "Updating…");
    await until("the end of the update", () => !text("#panel table").includes("Updat"), 90);
  },

  async viewer() {
    await see(".banner", "In maintenance");
    await see("[aria-selected=true]", "Overview");
    const tabs = {Overview: `${stack}_web`, Deployments: "succeeded", Variables: "KEY", Updates: "The regular check is off",
      Data: `${stack}_data`, History: "deployer"};
    if (text("[role=tab]") !== Object.keys(tabs).join("\n")) throw new Error(`a viewer has the tabs ${text("[role=tab]")}`);
    for (const [title, content] of Object.entries(tabs)) {
      await openTab(title);
      await see("#panel", content);
      await check(title);
      const changes = buttons().filter(name => !["Last hour", "Last day", "Show", "Refresh"].includes(name));
      if (changes.length) throw new Error(`${title} offers ${changes} to a viewer`);
    }
    for (const path of ["cluster", "history", "variables", "data"]) {
      if (/hunter/.test(await (await fetch(`${path}?name=${stack}`, {headers: {"X-Page-Key": localStorage.pageKey}})).text())) throw new Error(`${path} sends a value to a viewer`);
    }
    await press("Stacks");
    await see("table", "in maintenance");
  },
  async reopening() {
    await see(".banner", "In maintenance");
    await check("banner");
    await press("Settings of the maintenance");
    await until("the stored page", () => all("[name=page]")[0].value === given.page);
    await check("settings");
    await type("[name=allow]", "");
    await confirmWith("Save", "--allow none");
    await see(".banner", "status 503.");
    await press("End maintenance");
    await confirmWith("End maintenance", `swarmctl stack maintenance off ${stack}`);
    await until("the end of the banner", () => buttons().includes("Maintenance") && !buttons().includes("Settings"));
  },
  async unsaved() {
    await see("#panel", "makes no backups yet");
    if (/recovery kit|Back up/.test(text("#panel"))) throw new Error(`without a repository: ${text("#panel")}`);
    await check("data");
  },
  async restore() {
    await see("[aria-label=Backups] table", "Restore stack");
    all("[aria-label=Backups] table button")[0].click();
    await see(".cost", `${stack}_data on n1`);
    await check("dialog");
    await confirmWith("Restore", `swarmctl stack restore ${stack} --at`);
    await see("#notice", "To undo this");
  },
  async undo() {
    await press("Undo restore");
    await see(".cost", `${stack}_data on n1`);
    await confirmWith("Undo", `swarmctl stack restore ${stack} --undo`);
  },
  async backups() {
    await press(`Back up ${stack}_data`);
    const other = all("option")[1].value;
    await type("select", other);
    await check("dialog");
    await confirmWith("Back up", `swarmctl volume backup --to ${other} n1/${stack}_data`);
    await see("#notice", `Saved ${stack}_data in ${other}`);
    await see("[aria-label=Backups] table", other);
    await press(`Back up ${other.replace(/other$/, "uploads")}`);
    await confirmWith("Back up", "swarmctl kit backup");
    await see("[aria-label=Backups] table", text("#notice").match(/uploads.* in .* as (\w+)/)[1]);
    await check("data");
    return text("[aria-label=Backups] > .command");
  },
};

await logIn(given.story, given.password);
return stories[given.story]();
