// Visits the views of the cluster that screenshots.sh has made, at three widths. `folder` gets the manual's pictures,
// `rest` the others.
async function screen(width, height, scheme = "light") {
  await devTools("Emulation.setDeviceMetricsOverride", {width, height, deviceScaleFactor: 1, mobile: width < 500});
  await devTools("Emulation.setEmulatedMedia", {features: [{name: "prefers-color-scheme", value: scheme}]});
}

async function shoot(file) {
  await until("the end of all motion", () => document.getAnimations().every(item => item.animationName));
  await devTools("Page.captureScreenshot", {}, `${file}.png`);
}

const hasCurves = () => all(".chart .line")[0]?.getAttribute("d")?.includes("L");
const views = {
  cluster: ["Cluster", () => text(".last-words") && all(".task").length && hasCurves() && text(".charts").includes("shop.test")],
  stacks: ["Stacks", () => text("table").includes("blog")],
  application: ["shop", () => text(".sites") && text(".last-words") && hasCurves()],
  deployments: ["Deployments", () => text(".story").includes("State")],
  variables: ["Variables", () => text("table").includes("MAIL_HOST")],
  files: ["Files", () => text(".browser table").includes("wal")],
  data: ["Data", () => text("[aria-label=Backups] table").includes("manual")],
  history: ["History", () => text("[aria-label=Revisions] td")],
  services: ["Services", () => text("table").includes("shop_web")],
  service: ["shop_web", () => text(".log") && text("table").includes("Running") && hasCurves()],
  nodes: ["Nodes", () => text("table").includes("n4")],
  node: ["n2", () => text(".log") && text("table") && hasCurves()],
  logs: ["Logs", () => text(".log")],
  volumes: ["Volumes", () => text("table").includes("shop_db")],
  networks: ["Networks", () => text("table").includes("shop_web")],
  secrets: ["Secrets", () => text("table").includes("shop_db")],
  images: ["Images", () => text("table").includes("shop_web")],
  settings: ["Settings", () => text(".about")],
};

async function visit(name) {
  const [link, isComplete] = views[name];
  await press(link);
  await until(`the view of ${name}`, isComplete);
}

for (const [width, height] of [[1440, 1000], [820, 1180], [390, 844]]) {
  await screen(width, height);
  for (const name of Object.keys(views)) {
    await visit(name);
    mustFit(width);
    await shoot(`${rest}/${name}-${width}`);
  }
}

await screen(1360, 960);
await visit("cluster");
await press("Hide");
await shoot(`${folder}/cluster`);
await visit("application");
await shoot(`${folder}/application`);
await screen(1360, 1030, "dark");
await visit("services");
await press("shop_api");
await until("its log", () => text(".log").includes("WARN") && text("table").includes("Running") && hasCurves());
await shoot(`${folder}/service`);
await screen(1360, 760);
await press("shop");
await press("Edit");
const source = await until("the stack's text", composeText);
await type("[name=compose]", source.replace(/^#.*\n/, "").replace("shop/web:2.4", "shop/web:2.5").replace("replicas: 3", "replicas: 4"));
await press("Show the difference");
await see(".output", "shop/web:2.5");
await shoot(`${folder}/stack`);
return "the screenshots are made";
