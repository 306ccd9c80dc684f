// The clicks of scenarios/apps/test_apps.py.
/* global all, composeText, given, press, see, shootSizes, text, type, until */
const {post} = await import("./requests.js");
await press("Apps");
await see(".gallery", "<b id=markup>");
await shootSizes(`${given.pictures}/apps`);
await type("[type=search]", "WATCHES");
await until("one match", () => all(".gallery .card").length === 1);
await press("Watcher");
await see(".output", "web: ");
await type("[name=host]", given.host);
await see(".tick.bad", "/var/run/docker.sock");
await shootSizes(`${given.pictures}/app`);
if (document.getElementById("markup")) throw new Error("a catalogue's text is a part of the page");
await press("Open in the editor");
if (all("form.app")[0].checkValidity()) throw new Error("the form goes on without consent");
const refusal = await post("apps", {id: "watcher", choices: {host: given.host}, accepted: []}).then(() => "", error => error.message);
if (!refusal.includes("you have not agreed")) throw new Error(`the server goes on without consent: ${refusal}`);
all(".tick.bad input")[0].click();
await press("Open in the editor");
await until("the filled editor", () => composeText()?.includes("# The web server stays."));
await press("Show the difference");
await see(".output", "+ service watcher_web");
for (const question of all(".questions input")) question.click();
await press("Deploy");
await see("[role=status]", "Deployed:", 60);
return text("[role=status]");
