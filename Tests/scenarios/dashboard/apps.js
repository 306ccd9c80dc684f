// The clicks of scenarios/apps/test_apps.py.
/* global all, composeText, given, press, see, shootSizes, text, type, until */
const {post} = await import("./requests.js");
await press("Apps");
await see(".gallery", "<b id=markup>");
await shootSizes(`${given.pictures}/apps`);
await type("[name=category]", "Notes and teamwork");
await until("one category", () => all(".gallery .card").length === 1);
if (String(all(".gallery .project a").map(node => node.href)) !== "https://wiki.example/") throw new Error("a card has the wrong links");
await type("[name=category]", "");
await type("[type=search]", "WATCHES");
await until("one match", () => all(".gallery .card").length === 1);
await press("Watcher");
await see(".output", "web: ");
await see("details", "Log in as <i>root</i>.");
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
if (text(".questions")) throw new Error(`the editor asks again: ${text(".questions")}`);
await press("Deploy");
await see("[role=status]", "Deployed:", 60);

// A reinstallation over the old data gets the new host name.
await post("upkeep/remove", {name: "watcher"});
await press("Apps");
await press("Watcher");
await type("[name=host]", `new.${given.host}`);
(await until("the consent", () => all(".tick.bad input")[0])).click();
await press("Open in the editor");
await until("the last files", () => composeText()?.includes(`host: new.${given.host}`));
await press("Show the difference");
await see(".output", "+ service watcher_web");
await press("Deploy");
await see("[role=status]", "Deployed:", 60);
return text("[role=status]");
