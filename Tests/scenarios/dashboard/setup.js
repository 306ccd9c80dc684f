// The clicks of scenarios/cluster/test_dashboard_setup.py, which names one of the stories.
/* global all, confirmWith, devTools, given, logIn, press, see, shootSizes, text, type, until */
const {element} = await import("./elements.js");
const {post} = await import("./requests.js");
const fill = async values => { for (const [name, value] of Object.entries(values)) await type(`[name=${name}]`, value); };
const typePassword = password => type("[autocomplete=current-password]", password);
// A form asks for the password until it has learnt that this browser came by a link.
const needNoPassword = () => until("no field for the password", () => all("[autocomplete=current-password]")[0].disabled);
const saveDownloadsIn = downloadPath => devTools("Page.setDownloadBehavior", {behavior: "allow", downloadPath});
const refusalOf = (path, wish) => post(path, wish).then(() => "", error => error.message);

async function check(name) {
  if (document.getElementById("markup")) throw new Error(`${location.hash} has a user's markup`);
  await shootSizes(`${given.pictures}/setup-${name}`);
}

async function openSettings(part) {
  await press("Settings");
  await press(part);
  await see(".parts [aria-current]", part);
}

async function beginKit(fields) {
  await saveDownloadsIn(given.downloads);
  await openSettings("Backups");
  await see(".about", "Nothing is backed up");
  await press("Set up backups");
  await fill(fields);
  await needNoPassword();
}

async function awaitFirstBackup() {
  await see("#notice", "swarm.kit", 60);
  await see("#view [role=status]", "Saved the cluster's state", 60);
}

const stories = {
  async empty() {
    await see(".steps", "Get alerts");
    await check("steps");
    return all(".steps a").map(node => node.innerText).join(", ");
  },
  async receiver() {
    await devTools("Emulation.setEmulatedMedia", {features: [{name: "prefers-color-scheme", value: "dark"}]});
    await openSettings("Notifications");
    await press("Add a receiver");
    await fill({Name: "ops", URL: "<img id=markup src=x>"});
    await press("Add");
    await see("[role=alert]", "URL");
    await fill({URL: given.url, Token: "hunter2"});
    await check("receiver");
    await confirmWith("Add", "swarmctl notify add --token-stdin ops URL");
    await press("Test ops");
    await see("#notice", "ops has accepted the test");
    await press("Test broken");
    await see("#notice.bad", "500");
    await press("Remove broken");
    await confirmWith("Remove", "swarmctl notify rm broken");
    await until("one receiver", () => all("tbody tr").length === 1);
    await check("notifications");
    await press("Cluster");
    await see(".steps", "Set up backups");
    return text(".steps");
  },
  async registry() {
    await openSettings("Registries");
    await press("Add an account");
    await fill({registry: given.registry, username: "ann", password: "wrong"});
    await press("Log in");
    await until("the registry's refusal", () => text("[role=alert].bad"));
    await fill({password: "hunter2"});
    await confirmWith("Log in", `swarmctl login --username ann ${given.registry}`);
    await see("table", given.registry);
    await check("registries");
    await openSettings("Updates");
    await see("#view", "The regular check is off");
    await press("Change the check");
    await fill({name: "weekly"});
    await confirmWith("Save", "swarmctl update --check-images weekly");
    await see("#view", "The cluster checks weekly");
    await check("updates");
  },
  async machine() {
    await press("Nodes");
    await press("Add a machine");
    await see(".command", "swarmctl token worker --expires 24h");
    await press("Show the command");
    await see(".copyable code", "swarmctl join ");
    await check("machine");
    return text(".copyable code");
  },
  async follow() {
    await openSettings("Git");
    await press("Follow a repository");
    await fill({name: "shop", URL: given.url, hosts: "shop.test", ports: given.port});
    await see(".command", `swarmctl stack allow shop --host shop.test --port ${given.port} && swarmctl git follow shop ${given.url}`);
    await check("follow");
    await press("Follow");
    await see(".copyable code", "ssh-ed25519 ");
    await check("deploy-key");
    return text(".copyable code");
  },
  async polled() {
    await openSettings("Git");
    await see("table", "ssh://");
    await check("git");
    await press("Deploy key of shop");
    await press("I have added it");
    await see("table", "deployed", 60);
    await press("Unfollow shop");
    await confirmWith("Unfollow", "swarmctl git unfollow shop");
    await see("#view", "No stack follows a repository");
  },
  async sftp() {
    await beginKit({prefix: "sftp:", place: given.location.slice(5), KnownHosts: given.knownHosts});
    await see(".copyable code", "ssh-ed25519 ");
    await see(".cost", "shop_data");
    await check("sftp");
    await press("Begin and download");
    // restic may exit before it has passed on the reason that ssh gives.
    await until("the refusal", () => /refuses access|ssh cannot log in/.test(text("[role=alert].bad")), 60);
    // The server reads its authorized keys from the downloads.
    element("a", {href: URL.createObjectURL(new Blob([text(".copyable code")])), download: "authorized.txt"}).click();
    await press("Begin and download");
    await awaitFirstBackup();
    await see("table", "shop_data");
    await check("backups");
  },
  async again() {
    await saveDownloadsIn(given.downloads);
    await openSettings("Backups");
    await press("Download the kit");
    await typePassword("not the password");
    await press("Download");
    await see("[role=alert].bad", "wrong password");
    await typePassword(given.password);
    await confirmWith("Download", "swarmctl kit create swarm.kit --to sftp:");
    await press("Back up now");
    await confirmWith("Back up", "swarmctl kit backup");
    await see("#notice", "Saved shop_data");
  },
  async ofRoot() {
    await openSettings("Backups");
    await press("Download the kit");
    await needNoPassword();
    await press("Download");
    await see("[role=alert].bad", "the SSH key with which the manager's root logs in");
    return refusalOf("setup/kit", {password: given.password, repository: {Location: given.location}});
  },
  async s3() {
    await openSettings("Backups");
    await press("End backups");
    await confirmWith("End backups", "swarmctl kit disable");
    await beginKit({prefix: "s3:", place: "s3.test/bucket/kit", AWS_ACCESS_KEY_ID: "some-id", AWS_SECRET_ACCESS_KEY: "some-key",
      CACert: given.certificate});
    await check("s3");
    await press("Begin and download");
    await awaitFirstBackup();
    await see(".about", "s3:s3.test/bucket/kit");
    await saveDownloadsIn(`${given.downloads}/changed`);
    await press("Change the credentials");
    await fill({AWS_ACCESS_KEY_ID: "other-id", AWS_SECRET_ACCESS_KEY: "other-key"});
    await needNoPassword();
    await confirmWith("Save and download", "--to s3:s3.test/bucket/kit --env-file FILE");
    await press("Back up now");
    await confirmWith("Back up", "swarmctl kit backup");
  },
  async deployer() {
    location.hash = "#/settings";
    await see("#view", "for administrators");
    const wishes = {
      "setup/kit": {password: given.password, repository: {Location: given.downloads}}, "setup/join": {name: "manager"}, "setup/kit/disable": {},
      "setup/receivers": {Name: "mine", URL: given.url}, "setup/images": {name: "off"}, "setup/registries/remove": {name: given.registry},
      "setup/allow": {name: "shop", hosts: ["bank.test"], ports: [], asItRuns: false},
    };
    const refusals = await Promise.all(Object.entries(wishes).map(async ([path, wish]) => [path, await refusalOf(path, wish)]));
    return JSON.stringify(Object.fromEntries(refusals));
  },
};

if (given.user) await logIn(given.user, given.password);
await see("h1", "Cluster");
return stories[given.story]();
