// The views of volumes, networks, secrets, configs and images, with the services that use them.
import {act, dialog} from "./actions.js";
import {box, button, command, commandLine, element, heading, link, put, rowButton, say, table} from "./elements.js";
import {ask, changeSeconds, read} from "./requests.js";
import {deploysAny, isAdmin, mayDeploy} from "./rights.js";
import {tick} from "./upkeep.js";

export const objectKinds = ["volumes", "networks", "secrets", "configs", "images"];

function createObject(kind, noun, done) {
  act({
    title: `New ${noun}`, verb: "Create", path: `objects/${kind}`, done,
    inputs: [["Name", element("input", {name: "name", required: true, spellcheck: false})],
      ...isAdmin() ? [] : [["Stack", element("input", {name: "stack", required: true, spellcheck: false})]],
      ["Content", element("textarea", {name: "content", required: true, spellcheck: false, autocomplete: "off"})]],
    same: ({name, stack}) => command(noun, "create",
      ...isAdmin() ? [] : ["--label", `com.docker.stack.namespace=${stack || "STACK"}`], name || "NAME", "FILE"),
    cost: () => kind === "secrets" ? "Nobody can read or change it afterwards: only the tasks of its services get it."
      : "It cannot be changed afterwards.",
  });
}

const createNetwork = done => act({
  title: "New network", verb: "Create", path: "upkeep/networks", done,
  inputs: [["Name", element("input", {name: "name", required: true, spellcheck: false})],
    ...isAdmin() ? [["Subnet (optional)", element("input", {name: "subnet", spellcheck: false, placeholder: "10.9.0.0/24"})]]
      : [["Stack", element("input", {name: "stack", required: true, spellcheck: false})]],
    tick("isInternal", "Internal: no way out of the cluster"), tick("isAttachable", "Plain containers may join it")],
  same: ({name, stack, subnet, isInternal, isAttachable}) => command("network", "create",
    ...isAdmin() ? [] : ["--label", `com.docker.stack.namespace=${stack || "STACK"}`], ...subnet ? ["--subnet", subnet] : [],
    ...isInternal ? ["--internal"] : [], ...isAttachable ? ["--attachable"] : [], name || "NAME"),
  cost: () => "It spans all nodes. A compose file joins it with external: true.",
});

const removeVolume = (item, node, done) => act({
  title: `Delete volume ${item.name} on ${node}`, verb: "Delete", path: "upkeep/volumes/remove", done, isHarmful: true,
  same: () => item.removal, wish: () => ({name: item.id}),
  cost: () => "No service uses it now. Its data is deleted for good, and its backups stay.",
});

const removeObject = (kind, noun, item, done) => act({
  title: `Remove ${noun} ${item.name}`, verb: "Remove", path: `objects/${kind}/${item.id}/remove`, done, isHarmful: true,
  same: () => item.removal,
  cost: () => ["No service uses it now." + (kind === "networks" ? "" : " Its content is lost for good."), ...item.problems].join("\n"),
});

async function showConfig(item) {
  const content = await (await ask(`objects/configs/${item.id}`)).text();
  const node = dialog(item.name, "wide", element("pre", {className: "output", tabIndex: 0}, content),
    box("heading", commandLine(command("config", "inspect", "--pretty", item.name)), button("Close", () => node.close())));
}

export function objectsView(kind) {
  const noun = kind.slice(0, -1), place = box(""), gaps = element("p", {className: "faint"}), line = commandLine();
  const columnsOf = titles => [
    {title: "Name", isLong: true, text: item => item.name, mood: () => "name"},
    ...titles.map((title, index) => ({title, isLong: true, text: item => item.cells[index]})),
    {title: "Used by", isLong: true, parts: item =>
      [...item.users.map(user => link(user.name, `#/services/${user.id}`)), ...item.containers]
        .flatMap((user, index) => index ? [", ", user] : [user])},
    {title: "", isLong: true, text: item => item.problems.join("; "), mood: () => "bad"},
    {title: "", parts: item => !mayDeploy(item.cells[titles.indexOf("Stack")]) ? [] : [
      ...kind === "configs" ? [button("Show", () => showConfig(item).catch(error => say(error.message)))] : [],
      ...!item.removal ? [] : kind === "volumes"
        ? [rowButton("Delete", item.name, () => removeVolume(item, item.cells[titles.indexOf("Node")], refresh))]
        : [button("Remove", () => removeObject(kind, noun, item, refresh))]]},
  ];
  async function refresh() {
    try {
      const found = await read(`objects/${kind}`, changeSeconds);
      place.replaceChildren(table(columnsOf(found.columns), `There are no ${kind}.`, item => item.id));
      place.firstChild.show(found.items);
      put(gaps, found.gaps.join("\n"));
      put(line, found.command);
    } catch (error) { put(gaps, `Cannot list the ${kind}: ${error.message}`); }
  }
  // There is no timer, because the nodes measure their volumes for the list.
  refresh();
  const creates = ["secrets", "configs", "networks"].includes(kind) && deploysAny()
    ? [button(`New ${noun}`, () => kind === "networks" ? createNetwork(refresh) : createObject(kind, noun, refresh), "primary")] : [];
  return {parts: [heading(kind[0].toUpperCase() + kind.slice(1), button("Refresh", refresh), ...creates), place, gaps, line]};
}
