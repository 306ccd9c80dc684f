// The clicks of scenarios/cluster/test_dashboard_first_hour.py, which names one of the stories.
/* global all, composeText, confirmWith, devTools, given, logIn, openTab, press, see, shootSizes, type, until */
const {post} = await import("./requests.js");
const editor = () => until("the editor", () => all("form.editor .CodeMirror")[0]?.CodeMirror);
const shoot = name => shootSizes(`${given.pictures}/first-hour-${name}`);

async function deployDraft() {
  await press("Show the difference");
  await see("[role=status]", "Deploying changes this");
  await shoot(`${given.story}-difference`);
  await press("Deploy");
  await see("[role=status]", "Deployed: shop", 120);
}

async function nextSteps(...titles) {
  await press("Cluster");
  await until(`the steps ${titles}`, () => all(".steps a").map(node => node.innerText).join() === titles.join());
}

const stories = {
  async paste() {
    await nextSteps("Deploy a stack", "Give it a domain", "Set up backups", "Get alerts");
    await shoot("empty");
    all(".steps a")[0].click();
    await type("form.editor [name=stack]", "shop");
    (await editor()).focus();
    await devTools("Input.insertText", {text: given.compose});
    await press("Generate DB_PASSWORD");
    await type("select[name=service]", "web");
    await type("[name=domain]", given.host);
    await press("Add the domain");
    await until("x-http in the text", () => composeText().includes("x-http"));
    await deployDraft();
    await press("Stacks");
    await see("table", given.host);
    await nextSteps("Set up backups", "Get alerts");
  },
  async kit() {
    await devTools("Page.setDownloadBehavior", {behavior: "allow", downloadPath: given.downloads});
    await press("Set up backups");
    await see("h1", "Settings");
    await press("Set up backups");
    await type("[name=place]", given.repository);
    await type("[autocomplete=current-password]", given.password);
    await confirmWith("Begin and download", `swarmctl kit create swarm.kit --to ${given.repository}`);
    await see("#view [role=status]", "Saved the cluster's state", 90);
    await shoot("kit");
    await nextSteps("Get alerts");
  },
  async invite() {
    await press("Settings");
    await press("Users");
    await press("Allow a stack more");
    await type("[name=name]", "shop");
    all("[name=asItRuns]")[0].click();
    await confirmWith("Allow", "swarmctl stack allow shop --as-it-runs");
    await press("Invite a user");
    await type("[name=name]", "ann");
    await type("[name=stacks]", "shop");
    await press("Invite");
    const link = await until("the link", () => all("[name=link]")[0]?.value);
    await press("Done");
    await see("table", "ann");
    await shoot("users");
    return link;
  },
  async colleague() {
    await press("Stacks");
    await press("shop");
    await press("Edit");
    const source = await until("the stack's text", composeText);
    if (!source.includes("# The shop")) throw new Error(`the comment is lost:\n${source}`);
    await type("[name=compose]", source.replace("GREETING: Hello", "GREETING: Welcome"));
    await deployDraft();
    // The page offers less than a user can send.
    const draft = {name: "other", compose: "services: {web: {image: 'box:1'}}", prune: false};
    return post("stack/preview", draft).then(answer => answer.json()).then(({seen}) => post("stack/deploy", {...draft, seen}))
      .then(answer => answer.text(), error => error.message);
  },
  async restore() {
    await press("Stacks");
    await press("shop");
    await openTab("Data");
    await see("[aria-label=Backups] table", "Restore stack");
    all("[aria-label=Backups] table button")[0].click();
    await see(".cost", "The stack stops");
    await press("Restore");
    await see("#notice", "To undo this", 120);
    await shoot("restored");
  },
};

if (location.hash.startsWith("#welcome=")) {
  for (const name of ["password", "again"]) await type(`#welcome [name=${name}]`, given.password);
  await press("Set the password");
} else {
  await logIn("admin", given.password);
}
await see("h1", "Cluster");
return stories[given.story]();
