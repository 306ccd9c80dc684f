// The editor that deploys a stack after showing the difference.
import {domainFields, fileEditor, loadLibrary, takeOfferedDraft, variableFields} from "./editor.js";
import {box, button, commandLine, element, heading, legible, link, put} from "./elements.js";
import {failureOffers} from "./remedies.js";
import {address, changeSeconds, linesOf, post, read} from "./requests.js";
import {deploysAny, onlyIf} from "./rights.js";
import {stackAddress} from "./services.js";

const outlineMilliseconds = 400, nameInUse = 409;

export const deployLink = () => onlyIf(deploysAny(), () => link("Deploy a stack", "#/deploy", "button primary"));

const differenceMoods = {"+": "good", "-": "bad", "~": "busy"};
// These only colour the printed lines, as a terminal would.
const warningMood = text => text.startsWith("WARNING:") ? "warning" : text.includes("would be refused") ? "bad" : undefined;
const differenceLine = text => box(warningMood(text) ?? differenceMoods[text.trimStart()[0]] ?? "", text || " ");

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
export function deployView(closed, edited = "") {
  const {newImage, ...fresh} = takeOfferedDraft(), offered = edited ? {} : fresh, ways = failureOffers(closed);
  const name = element("input", {name: "stack", required: true, spellcheck: false, autocapitalize: "off",
    value: edited || offered.name || "", readOnly: edited !== ""});
  const notes = element("p", {className: "busy cost"}), state = element("p", {className: "cost", role: "status"});
  const output = element("pre", {className: "output", tabIndex: 0, ariaLabel: "Difference and progress"}), line = commandLine();
  const overwritten = element("p", {className: "busy cost", role: "note"});
  const prune = element("input", {name: "prune", type: "checkbox"}), questions = box("questions");
  const preview = element("button", {}, "Show the difference"), start = button("Deploy", null, "primary");
  // Ends the wait for the deployment that is under way.
  let waiting = null;
  const stop = Object.assign(button("Stop waiting", () => waiting.abort()), {hidden: true});
  // The versions of the files that the user has seen or deployed, and the names of the values that are kept with them.
  let versions, keptValues = [], outlineTimer;
  // The names under which this page has deployed its text. A new stack takes no other name that is in use.
  const ownNames = new Set();
  const files = fileEditor(() => { offer(null); outlineSoon(); }), variables = variableFields(offered.variables);
  const text = () => ({stack: name.value, ...files.main()}), domain = domainFields(text, files);
  const form = element("form", {className: "editor"}, box("", element("label", {}, "Stack", name), files),
    box("", variables, domain, overwritten, notes,
      box("controls", preview, start, stop, element("label", {}, prune, "Remove what the file lacks")), state, ways, output, questions, line));
  const typed = () => ({name: name.value, ...files.changes(), prune: prune.checked, versions,
    variables: {...name.value === offered.name && offered.replaced, ...variables.values()},
    template: offered.template, agreed: offered.agreed, isRepeated: ownNames.has(name.value)});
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
  // Asks for the text's services, variables and files. After a fault, those of the last sound text stay.
  async function outline() {
    clearTimeout(outlineTimer);
    const asked = text(), isCurrent = () => JSON.stringify(asked) === JSON.stringify(text());
    try {
      const answer = await (await post("editor/outline", asked, closed)).json();
      if (!isCurrent()) return;
      variables.show(answer.outline.variables, [...answer.stored, ...keptValues], asked.dotEnv);
      domain.show(answer.outline.services);
      files.suggest(answer.outline);
    } catch (error) { if (isCurrent()) files.mark(error.message); }
  }
  function outlineSoon() {
    clearTimeout(outlineTimer);
    outlineTimer = setTimeout(outline, outlineMilliseconds);
  }
  const tell = (mood, ...parts) => { state.className = `cost ${mood}`; state.replaceChildren(...parts.map(legible)); };
  async function working(text, work) {
    if (preview.ariaBusy === "true") return;
    preview.ariaBusy = "true";
    offer(null);
    ways.open("");
    output.replaceChildren();
    put(line, "");
    tell("", text);
    await work().catch(error => { tell("bad", error.message); files.mark(error.message)?.(); });
    preview.ariaBusy = "false";
  }
  form.oninput = event => { offer(null); if (event.target === name) outlineSoon(); };
  form.onsubmit = event => {
    event.preventDefault();
    working("Comparing…", async () => {
      await domain.settle();
      await outline();
      const draft = typed();
      let answer;
      try { answer = await (await post("stack/preview", draft)).json(); } catch (error) {
        if (error.status !== nameInUse || draft.versions) throw error;
        return tell("bad", `${error.message}: `, link(`Edit ${draft.name}`, `#/deploy/${encodeURIComponent(draft.name)}`));
      }
      output.replaceChildren(...answer.text.trimEnd().split("\n").map(differenceLine));
      put(line, answer.command);
      if (answer.isRefused) return tell("bad", "The deployment would be refused:");
      tell("", answer.isSame ? "Deploying changes nothing." : "Deploying changes this:");
      if (JSON.stringify(draft) === JSON.stringify(typed())) {
        offer({...draft, seen: answer.seen, accepted: answer.questions, version: answer.version, dotEnv: answer.dotEnv});
      }
    });
  };
  start.onclick = () => {
    const draft = seen;
    working("Deploying…", async () => {
      // The files and variables of a failed deployment may stay.
      if (versions || offered.template) versions = [...versions ?? [], draft.version];
      files.completeDotEnv(draft.dotEnv);
      ownNames.add(draft.name);
      const settle = files.send();
      variables.send();
      [isDeploying, waiting, stop.hidden] = [true, new AbortController(), false];
      const note = text => { output.append(box(warningMood(text) ?? "", text)); output.scrollTop = output.scrollHeight; };
      const stack = link(draft.name, stackAddress(draft.name));
      try {
        await deploy(draft, AbortSignal.any([closed, waiting.signal]), note);
      } catch (error) {
        if (!waiting.signal.aborted) {
          ways.open(draft.name);
          throw error;
        }
        return tell("", "The deployment goes on. Look at it, or deploy a corrected text: ", stack);
      } finally { [isDeploying, stop.hidden] = [false, true]; }
      settle();
      tell("good", "Deployed: ", stack);
    });
  };
  working(edited && "Reading the stack…", async () => {
    const [source, sources] = await Promise.all([
      edited ? read(address("stack", {name: edited}), changeSeconds) : {...offered, name: "compose.yml", takesFiles: true},
      edited ? read("sources") : [], loadLibrary("codemirror", "editor")]);
    put(overwritten, overwriting(sources.find(row => row.Stack === edited)));
    if (edited) [versions, keptValues] = [[source.version], source.keptValues];
    files.open(source, Boolean(edited));
    put(notes, (source.notes ?? []).join("\n"));
    await outline();
    tell("");
    if (!edited || !newImage) return;
    const edit = await (await post("editor/image", {...text(), ...newImage})).json();
    files.replace(edit.compose, edit.line);
    tell("", `The file now has ${newImage.image}. Show the difference, and deploy it.`);
  });
  return {parts: [heading(edited ? `Edit ${edited}` : "Deploy a stack"), form], show: ways.show, hasDraft: () => !isDeploying && files.isEdited()};
}
