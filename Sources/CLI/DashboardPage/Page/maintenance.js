// A stack's maintenance: the button that starts it, and the banner while it lasts.
import {act} from "./actions.js";
import {box, button, clock, command, element, put, rowButton} from "./elements.js";
import {mayDeploy, onlyIf} from "./rights.js";

const networksIn = text => text.split(/[\s,]+/).filter(Boolean);

function startMaintenance({name, story, refresh}) {
  const {On, Allow = [], Page = ""} = story.maintenance;
  const allowing = text => (networksIn(text).length || !Allow.length ? networksIn(text) : ["none"]).flatMap(network => ["--allow", network]);
  act({
    title: `Maintenance of ${name}`, verb: On ? "Save" : "Start maintenance", path: "stack/maintain", done: refresh, isHarmful: !On,
    inputs: [
      ["Addresses that still get in (optional)",
        element("input", {name: "allow", spellcheck: false, placeholder: "203.0.113.7, 10.0.0.0/8", value: Allow.join(", ")})],
      ["Your own page, in HTML (optional)", element("textarea", {name: "page", spellcheck: false, value: Page})]],
    same: ({allow, page}) => command("stack", "maintenance", "on", ...page || Page ? ["--page", page && "FILE"] : [], ...allowing(allow), name),
    wish: ({allow, page}) => ({name, page, allow: networksIn(allow)}),
    cost: () => `Clients of ${story.addresses.join(", ")} get a page with status 503 until you end it, also after deployments. `
      + "Tasks keep running, and published ports stay open.",
  });
}

const endMaintenance = ({name, refresh}) => act({
  title: `End the maintenance of ${name}`, verb: "End maintenance", path: "stack/reopen", done: refresh,
  same: () => command("stack", "maintenance", "off", name), wish: () => ({name}),
  cost: () => "All clients reach the application again.",
});

export function maintenance(stack) {
  const start = button("Maintenance", () => startMaintenance(stack)), text = element("span");
  const banner = box("card banner", element("p", {role: "status"}, element("strong", {}, "In maintenance"), text),
    ...onlyIf(mayDeploy(stack.name), () =>
      box("controls", rowButton("Settings", "of the maintenance", () => startMaintenance(stack)), button("End maintenance", () => endMaintenance(stack)))));
  start.hidden = banner.hidden = true;
  return {start, banner, show({maintenance: state, addresses}) {
    [start.hidden, banner.hidden] = [state.On || !addresses.length, !state.On];
    if (!state.On) return;
    put(text, ` since ${clock(state.Since)}. Clients get a page with status 503`
      + (state.Allow?.length ? `, except from ${state.Allow.join(", ")}.` : "."));
  }};
}
