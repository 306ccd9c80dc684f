// The editor that deploys a stack after showing the difference.
"use strict";
const exampleStack = "services:\n  web:\n    image: nginx\n    x-http: shop.example.com\n    deploy:\n      replicas: 2";

const deployLink = () => onlyIf(deploysAny(), () => link("Deploy a stack", "#/deploy", "button primary"));

const differenceMoods = {"+": "good", "-": "bad", "~": "busy"};
const differenceLine = text => box(differenceMoods[text.trimStart()[0]] ?? "", text || " ");

// Sends the draft, and passes each line of the deployment's progress to `tell`. Throws if it fails.
async function deploy(draft, closed, tell) {
  for await (const texts of linesOf(await post("stack/deploy", draft, closed))) {
    for (const line of texts.map(text => JSON.parse(text))) {
      if (line.problem) throw new Error(line.problem);
      if (line.done) return;
      tell(line.text);
    }
  }
  throw new Error("The connection has ended. The deployment may go on: look at the stack before you try again.");
}

// What becomes of an edit of a stack that comes from git.
function overwriting(source) {
  if (!source) return "";
  const when = source.Kind === "pushed" ? "The next git push"
    : source.State === "paused" ? `Once you resume it, ${source.Branch}` : `The next deployment from ${source.Branch}`;
  return `This stack comes from git. ${when} overwrites what you change here: commit the change to keep it.`;
}

// `edited` is the name of an existing stack, if the editor begins with its text.
function deployView(closed, edited = "") {
  const name = element("input", {name: "stack", required: true, spellcheck: false, value: edited, readOnly: edited !== ""});
  const compose = element("textarea", {name: "compose", required: true, spellcheck: false, wrap: "off", placeholder: exampleStack});
  const notes = element("p", {className: "busy cost"}), state = element("p", {className: "cost", role: "status"});
  const output = element("pre", {className: "output", tabIndex: 0, ariaLabel: "Difference and progress"}), line = commandLine();
  const overwritten = element("p", {className: "busy cost", role: "note"});
  const prune = element("input", {name: "prune", type: "checkbox"});
  const preview = element("button", {}, "Show the difference"), start = button("Deploy", null, "primary");
  // Ends the wait for the deployment that is under way.
  let waiting = null;
  const stop = Object.assign(button("Stop waiting", () => waiting.abort()), {hidden: true});
  // The editors of the stack's other kept files by name, and the versions of the files that the user has seen or deployed.
  const others = new Map(), otherFiles = box("files"), title = element("span", {}, "Compose file"), questions = box("files");
  let versions;
  const form = element("form", {className: "editor"}, box("", element("label", {}, "Stack", name),
    element("label", {}, title, compose), otherFiles, box("controls", preview, start, stop,
      element("label", {}, prune, "Remove what the file lacks"))), box("", overwritten, notes, state, output, questions, line));
  const changed = () => [...others].filter(([, text]) => text.value !== text.defaultValue || text.dataset.isSent);
  const typed = () => ({name: name.value, compose: compose.value, prune: prune.checked, versions,
    files: versions && Object.fromEntries(changed().map(([file, text]) => [file, text.value]))});
  // The draft whose difference is on the screen. Only that one can be deployed.
  let seen = null, isDeploying = false;
  function offer(draft) {
    const boxes = (draft?.accepted ?? []).map(() => element("input", {type: "checkbox"}));
    const update = () => { start.disabled = !draft || boxes.some(one => !one.checked); };
    questions.replaceChildren(...boxes.map((one, index) => element("label", {className: "bad"}, one, draft.accepted[index])));
    questions.oninput = event => { event.stopPropagation(); update(); };
    seen = draft;
    update();
  }
  const tell = (mood, ...parts) => { state.className = `cost ${mood}`; state.replaceChildren(...parts.map(legible)); };
  async function working(text, work) {
    if (preview.ariaBusy === "true") return;
    preview.ariaBusy = "true";
    offer(null);
    output.replaceChildren();
    put(line, "");
    tell("", text);
    await work().catch(error => tell("bad", error.message));
    preview.ariaBusy = "false";
  }
  form.oninput = () => offer(null);
  form.onsubmit = event => {
    event.preventDefault();
    working("Comparing…", async () => {
      const draft = typed(), answer = await (await post("stack/preview", draft)).json();
      output.replaceChildren(...answer.text.trimEnd().split("\n").map(differenceLine));
      put(line, answer.command);
      tell("", answer.isSame ? "Deploying changes nothing." : "Deploying changes this:");
      if (JSON.stringify(draft) === JSON.stringify(typed())) {
        offer({...draft, seen: answer.seen, accepted: answer.questions, version: answer.version});
      }
    });
  };
  start.onclick = () => {
    const draft = seen;
    working("Deploying…", async () => {
      // The files of a failed deployment may stay.
      versions &&= [...versions, draft.version];
      for (const [, text] of changed()) text.dataset.isSent = "true";
      [isDeploying, waiting, stop.hidden] = [true, new AbortController(), false];
      const note = text => { output.append(box("", text)); output.scrollTop = output.scrollHeight; };
      const stack = link(draft.name, stackAddress(draft.name));
      try {
        await deploy(draft, AbortSignal.any([closed, waiting.signal]), note);
      } catch (error) {
        if (!waiting.signal.aborted) throw error;
        return tell("", "The deployment goes on. Look at it, or deploy a corrected text: ", stack);
      } finally { [isDeploying, stop.hidden] = [false, true]; }
      compose.defaultValue = draft.compose;
      for (const [file, text] of Object.entries(draft.files ?? {})) others.get(file).defaultValue = text;
      tell("good", "Deployed: ", stack);
    });
  };
  offer(null);
  if (edited) working("Reading the stack…", async () => {
    const [source, sources] = await Promise.all([read(address("stack", {name: edited}), changeSeconds), read("sources")]);
    put(overwritten, overwriting(sources.find(row => row.Stack === edited)));
    const shown = text => text.replace(/\r\n?/g, "\n");
    compose.value = compose.defaultValue = shown(source.compose);
    versions = [source.version];
    for (const file of Object.keys(source.files).sort()) {
      others.set(file, element("textarea", {ariaLabel: file, spellcheck: false, wrap: "off", defaultValue: shown(source.files[file])}));
      otherFiles.append(element("details", {}, element("summary", {}, file), others.get(file)));
      put(title, source.name);
    }
    put(notes, source.notes.join("\n"));
    tell("");
  });
  return {
    parts: [heading(edited ? `Edit ${edited}` : "Deploy a stack"), form],
    hasDraft: () => !isDeploying && [compose, ...others.values()].some(text => text.value !== text.defaultValue),
  };
}
