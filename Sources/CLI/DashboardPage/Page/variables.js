// A stack's tab for its stored variables. The page gets their names only.
import {act} from "./actions.js";
import {box, button, command, commandLine, element, link, put, rowButton, section, table} from "./elements.js";
import {isFollowed, storySeconds} from "./history.js";
import {address, read, repeat} from "./requests.js";
import {mayDeploy, onlyIf} from "./rights.js";

const effectOfVariables = source => isFollowed(source) && source.State !== "paused" ? `The head of ${source.Branch} is deployed again.`
  : "Running tasks stay as they are until the next deployment.";

// `known` is the name of an existing variable, and `names` are those of all.
const setVariable = (stack, known, names, outcome) => act({
  title: known ? `Change ${known}` : "New variable", verb: "Save", path: "stack/set", outcome,
  inputs: [
    ...known ? [] : [["Name", element("input", {name: "variable", required: true, spellcheck: false, autocapitalize: "characters"})]],
    ["Value", element("textarea", {name: "value", spellcheck: false, autocomplete: "off", autocapitalize: "off"})]],
  same: ({variable = known}) => command("stack", "env", "set", stack.name, `${variable.trim() || "NAME"}=VALUE`),
  // As with --from-file, a single line loses its newline.
  wish: ({variable = known, value}) => ({name: stack.name, variable: variable.trim(), value: value.replace(/^([^\n]+)\n$/, "$1")}),
  cost: ({variable = known, value}) => "The value needs no quotes. " + effectOfVariables(stack.story?.source)
    + (names.includes(variable.trim()) ? `\nThis replaces the stored value${value ? "" : " with an empty one"}.` : ""),
});

const removeVariable = (stack, variable, outcome) => act({
  title: `Remove ${variable}`, verb: "Remove", path: "stack/unset", outcome, isHarmful: true,
  same: () => command("stack", "env", "rm", stack.name, variable), wish: () => ({name: stack.name, variable}),
  cost: () => `The stored value is lost. ${effectOfVariables(stack.story?.source)}`,
});

export function variablesTab(stack, closed) {
  let stored = {Names: [], Overridden: []};
  const {name} = stack, problem = element("p", {className: "bad"}), result = element("p", {className: "cost", role: "status"});
  const edit = link("Edit and deploy", `#/deploy/${encodeURIComponent(name)}`, "button"), next = box("card banner", result, edit);
  // The answer says how the services get the change, so it stays beside the list.
  function outcome(lines) {
    if (closed.aborted) return [lines.join("\n"), "busy"];
    [next.hidden, edit.hidden] = [false, Boolean(stack.story?.source)];
    result.replaceChildren(...lines.join(".\n").concat(".").split("`").map((text, index) => index % 2 ? element("code", {}, text) : text));
    refresh();
    return [""];
  }
  const list = table([
    {title: "Name", isLong: true, text: variable => variable, mood: () => "name variable"},
    {title: "Note", isLong: true, mood: () => "busy",
      text: variable => stored.Overridden.includes(variable) && "commits get the value of git follow"},
    {title: "", parts: variable => onlyIf(mayDeploy(name), () => [
      rowButton("Change", variable, () => setVariable(stack, variable, stored.Names, outcome)),
      rowButton("Remove", variable, () => removeVariable(stack, variable, outcome))])},
  ], "This stack has no stored variables.", variable => variable);
  list.hidden = next.hidden = true;
  async function refresh() {
    try { stored = await read(address("variables", {name})); } catch (error) { return put(problem, error.message); }
    put(problem, "");
    list.show(stored.Names);
    list.hidden = false;
  }
  repeat(storySeconds, closed, refresh);
  const add = onlyIf(mayDeploy(name), () => button("New variable", () => setVariable(stack, "", stored.Names, outcome)));
  return {parts: [section("Stored variables", add, next, list, problem,
    element("p", {className: "faint"}, "They fill in ${NAME} in the stack's compose files, and override the lines of .env. Their values are not shown."),
    commandLine(command("stack", "env", "ls", name)))]};
}
