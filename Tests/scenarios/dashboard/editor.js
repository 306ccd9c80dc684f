// The clicks of scenarios/cluster/test_dashboard_editor.py, which names one of the stories.
/* global all, composeText, confirmWith, devTools, given, press, see, shootSizes, text, type, until */
const {post} = await import("./requests.js");
const {stack} = given;
const strike = (key, windowsVirtualKeyCode) => devTools("Input.dispatchKeyEvent", {type: "rawKeyDown", key, windowsVirtualKeyCode});
const paste = value => devTools("Input.insertText", {text: value});
const shoot = name => shootSizes(`${given.pictures}/editor-${name}`);
const isInEditor = () => Boolean(document.activeElement.closest(".CodeMirror"));

function must(what, isSo) {
  if (!isSo) throw new Error(`not so: ${what}\n${document.body.innerText}`);
}

async function deployDraft(difference) {
  await press("Show the difference");
  await see(".output", difference);
  must("no markup of a user's", !document.getElementById("markup"));
  await shoot(`${given.story}-difference`);
  await press("Deploy");
  await see("[role=status]", "Deployed:", 60);
}

const stories = {
  async paste() {
    await press("Deploy a stack");
    await type("[name=stack]", stack);
    const mirror = (await until("the editor", () => all(".CodeMirror")[0])).CodeMirror;
    await shoot("empty");
    mirror.focus();
    await paste("services:\n  web:\n    image: a\n   user: <b id=markup>\n");
    await see(".CodeMirror .fault", "not YAML");
    must("the fault is at line 4", mirror.lineInfo(3).widgets?.length === 1);
    await shoot("fault");
    await strike("Tab", 9);
    must("Tab indents", isInEditor() && composeText().endsWith("\n  "));
    await strike("Escape", 27);
    await strike("Tab", 9);
    must("Escape and Tab leave the editor", !isInEditor());

    await type("[name=compose]", given.compose);
    await until("colours and line numbers", () => text(".cm-comment").includes("A comment") && text(".CodeMirror-linenumber").includes("12"));
    await press("Show the difference");
    await see(".CodeMirror .fault", "needs the variable PASSWORD: choose one");
    await press("Generate PASSWORD");
    const password = all("[data-variable=PASSWORD]")[0].value;
    await press("Add start.sh");
    await paste("#!/bin/sh\nexec httpd -f -h /www\n");
    await type("[name=file]", "./site/index.html");
    await press("Add a file");
    await paste("first");
    for (const empty of ["data/app.ini", "<i id=markup>"]) {
      await type("[name=file]", empty);
      await press("Add a file");
    }
    await press(".env");
    mirror.focus();
    await paste("GREETING=hello\n");
    await until("no field for a variable of .env", () => !all("[data-variable=GREETING]").length);
    await type("[name=domain]", `${stack}.test`);
    await type("[name=port]", "80");
    await press("Add the domain");
    await until("x-http", () => composeText().includes(`  web:\n    x-http: {host: ${stack}.test, port: 80}\n    image:`));
    await deployDraft(`+ service ${stack}_web`);
    must("the password is only in its field", !document.body.innerText.includes(password));
    return password;
  },

  async edit() {
    await devTools("Emulation.setEmulatedMedia", {features: [{name: "prefers-color-scheme", value: "dark"}]});
    // On a phone, CodeMirror takes its input in another way.
    await devTools("Emulation.setUserAgentOverride", {userAgent: "Mozilla/5.0 (Linux; Android 14) Chrome/130.0 Mobile"});
    await press("Stacks");
    await see("td a", `http://${stack}.test`);
    await shoot("stacks");
    await press(stack);
    await press("Edit");
    await press("Show the difference");
    await see("[role=status]", "Deploying changes nothing.");
    must("a stored value is not shown", all("[data-variable=PASSWORD]")[0].value === "");
    await press("<i id=markup>");
    await press("Remove this file");
    await press("site/index.html");
    all(".CodeMirror [contenteditable=true]")[0].focus();
    await paste("not the ");
    await until("the typed text", () => composeText() === "not the first");
    await type("[name=domain]", "other.test");
    await press("Show the difference");
    await see("[role=status]", "has x-http already");
    await type("[name=domain]", "");
    await press("compose.yml");
    await deployDraft("configs./www/index.html");
    await press(stack);
    await press("Stop");
    await see(".cost", "Files outside of volumes and bound folders end");
    await confirmWith("Stop", `swarmctl stack stop ${stack}`);
    await see(".banner", "This stack is stopped.");
    await shoot("stopped");
  },

  async choose() {
    const source = volumes => `services: {db: {image: "${given.image}", command: sleep 1d, stop_signal: KILL, volumes: [${volumes}]}}`;
    const deployButton = () => all(".editor .primary")[0];
    await press("Deploy a stack");
    await type("[name=stack]", given.other);
    await type("[name=compose]", source("./Caddyfile:/Caddyfile, ./app.data:/app.data, ./motd:/motd, ./data:/data"));
    await press("Show the difference");
    await see("[role=status] a", `Edit ${given.other}`);
    await type("[name=stack]", stack);
    await press("Show the difference");
    await see("[role=status]", "add the file");
    await shoot("kinds");
    await press("app.data is a folder");
    for (const choice of ["Add Caddyfile", "motd is a file"]) {
      await press(choice);
      await paste("text");
    }
    await deployDraft(`+ service ${stack}_db`);
    await until("no more choices", () => !text(".kinds"));
    // The page may deploy its own stack again.
    await press("compose.yml");
    await type("[name=compose]", composeText().replace("image:", `ports: ["${given.port}:80"], image:`));
    await press("Show the difference");
    await see("[role=status]", "would be refused");
    must("a refused draft cannot be deployed", deployButton().disabled);
  },

  async start() {
    await press("Stacks");
    await see("td", "stopped");
    await press(stack);
    await press("Start");
    await confirmWith("Start", `swarmctl stack start ${stack}`);
    await until("Stop", () => text("button").includes("Stop"));
  },

  // Sends the editor's requests, and fills in only the fields that it would show. Returns the errors.
  async catalogue() {
    const errors = [];
    for (const {name, compose, variables, files} of given.templates) {
      try {
        const {outline} = await (await post("editor/outline", {stack, name: "compose.yml", compose})).json();
        const filled = outline.variables.filter(field => variables[field.name]).map(field => [field.name, variables[field.name]]);
        if (outline.files.includes(".env")) files[".env"] = Object.entries(variables).map(([key, value]) => `${key}='${value}'\n`).join("");
        const draft = {name: name.replace(/[^a-z\d]+/gi, "-"), compose, files, variables: Object.fromEntries(filled)};
        const preview = await (await post("stack/preview", draft)).json();
        const refusal = preview.text.match(/.*would be refused.*/);
        if (refusal || !preview.text.includes("+ service ")) throw new Error(refusal ?? preview.text);
      } catch (error) { errors.push(`${name}: ${error.message}`); }
    }
    return JSON.stringify(errors);
  },
};
const result = await stories[given.story]();
await until("no fault of the page", () => true);
return result;
