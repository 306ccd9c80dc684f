// Uses the dashboard of people.sh as `role`, who logs in as `user` with `password`.
/* global all, confirmWith, logIn, openTab, password, pictures, press, role, see, shootSizes, text, type, until, user */
const offered = () => all("a, button").filter(node => node.checkVisibility()).map(node => node.innerText);

function mustLack(...names) {
  const found = offered().filter(name => names.includes(name));
  if (found.length) throw new Error(`${location.hash} offers ${found.join(", ")} to the ${role}`);
  if (/bank|hunter/.test(document.body.innerText)) throw new Error(`${location.hash} shows too much:\n${document.body.innerText}`);
}

const shoot = name => shootSizes(`${pictures}/${name}`);

async function visitAll(...lacking) {
  const pages = {Cluster: "shop", Services: "shop_web", Nodes: "n2", Networks: "shop_default", Volumes: "There are no",
    Secrets: "There are no", Configs: "There are no", Images: "box", Stacks: "shop"};
  for (const [page, wanted] of Object.entries(pages)) {
    await press(page);
    await see("#view", wanted);
    mustLack("Drain", ...lacking);
  }
}

const roles = {
  async viewer() {
    const changes = ["Deploy a stack", "Edit", "Remove", "Roll back", "Scale", "Shell", "Logs", "New secret", "New config"];
    await see("#caller", "vic\nviews shop");
    await visitAll(...changes);
    await press("shop");
    await openTab("History");
    await see("[aria-label=Revisions]", "replicas 1 → 2");
    mustLack(...changes);
    await openTab("Overview");
    await press("shop_web");
    await see("table", "Running");
    mustLack(...changes);
  },
  async deployer() {
    await see("#caller", "ann\ndeploys");
    await visitAll();
    await see("table", "Write the first post");
    await shoot("stacks");
    await press("blog");
    await see(".story", "Bea Baker");
    await see(".story", "blog_web: deploy.replicas 1 → 2");
    await see(".sites", "http://blog.test");
    await shoot("source");
    await openTab("Deployments");
    await see("[aria-label=Previews]", "Try a dark theme");
    await see("[aria-label=Deployment]", "succeeded");
    await openTab("History");
    await see("[aria-label=Revisions]", "blog_web: other files in /www");
    await see("[aria-label=Revisions]", "Start the blog");
    if (text("[aria-label=Revisions]").includes("sha256")) throw new Error("the history shows digests");
    if (text("[aria-label=Activity]").includes("sha256")) throw new Error("the activity shows digests");
    await shoot("history");
    all(".digests summary")[0].click();
    await see("[aria-label=Revisions]", "sha256");
    await press("Edit");
    await see("[role=note]", "The next deployment from main overwrites");
    await shoot("edit");
    history.back();
    await press("Roll back to revision 1");
    await see(".cost", "deploy.replicas 2 → 1");
    await see(".cost", '"Start the blog" by Bea Baker');
    await shoot("rollback");
    await confirmWith("Roll back", "swarmctl stack rollback --to 1 blog");
    await openTab("Overview");
    await see(".story", "paused");
    await press("Resume");
    await confirmWith("Resume", "swarmctl git resume blog");
    await until("the end of the pause", () => offered().includes("Pause"));
    await press("Secrets");
    await press("New secret");
    for (const [name, value] of [["name", "shop_key"], ["stack", "shop"], ["content", "hush"]]) await type(`[name=${name}]`, value);
    await confirmWith("Create", "--label com.docker.stack.namespace=shop shop_key");
    await see("table", "shop_key");
    await press("Stacks");
    await press("shop");
    await openTab("History");
    await see("[aria-label=Revisions]", "environment.KEY changed");
    await see("[aria-label=Activity]", "echo with 1 argument");
    mustLack();
    await press("Remove");
    await confirmWith("Remove", "swarmctl stack rm shop");
    await until("the list without it", () => text("#view h1") === "Stacks" && text("table").includes("blog") && !text("table").includes("shop"));
  },
  async held() {
    await see("#caller", "ann\ndeploys");
    await press("Stacks");
    await press("blog");
    await see(".story", "Held commit");
    await shoot("held");
    await press("Approve");
    await confirmWith("Approve", "swarmctl stack approve blog");
    await openTab("Deployments");
    await see("[aria-label=Deployment]", "Forget the key");
    await see("[aria-label=Deployment]", "succeeded");
  },
  async broken() {
    await see("#caller", "ann\ndeploys");
    await press("Stacks");
    await press("blog");
    await see(".story", "Failed commit");
    await openTab("Deployments");
    await see("[aria-label=Deployment]", "rolled back");
    await see("[aria-label=Deployment] pre", "blog_web");
    await shoot("failed");
    await openTab("Overview");
    await press("Deploy again");
    await confirmWith("Deploy", "swarmctl git sync --deploy blog");
    await openTab("History");
    await see("[aria-label=Activity]", "sync");
  },
  async stuck() {
    await see("#caller", "ann\ndeploys");
    await press("Stacks");
    await press("blog2");
    await openTab("Deployments");
    await press("Stop deploying");
    await confirmWith("Stop", "swarmctl stack cancel --deployment");
    await see("[aria-label=Deployment]", "cancelled");
    mustLack("Stop deploying");
    await shoot("cancelled");
  },
  async retried() {
    await see("#caller", "ann\ndeploys");
    await press("Stacks");
    await press("blog2");
    await openTab("Deployments");
    await press("Retry");
    await shoot("retry");
    await confirmWith("Retry", "swarmctl stack retry");
    await see("[aria-label=Deployment]", "succeeded");
    mustLack("Retry", "Stop deploying");
  },
  // The page reloads itself when its login ends, which would end this script.
  async removed() {
    window.navigation.onnavigate = event => { if (event.navigationType === "reload") event.preventDefault(); };
    await until("the login", () => all("#login [name=password]")[0].value === "");
    await until("the end of the login", async () => (await fetch("cluster", {headers: {"X-Page-Key": localStorage.pageKey}})).status === 401);
  },
};

window.useDashboard = async () => {
  await logIn(user, password);
  await roles[role]();
  return `ok the dashboard for the ${role}`;
};
