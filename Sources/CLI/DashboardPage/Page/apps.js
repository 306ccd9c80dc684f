// The gallery of applications. A catalogue's texts are a stranger's, and its logos are not shown.
import {openEditor} from "./editor.js";
import {box, command, commandLine, element, heading, link, put, say} from "./elements.js";
import {plainInput} from "./people.js";
import {post} from "./requests.js";
import {deploysAny} from "./rights.js";

// The first request fetches the catalogue.
const catalogueSeconds = 600;

const linkTitles = {website: "Website", docs: "Documentation", github: "Source"};

// The server passes on only web addresses.
const projectLinks = (links, name) => box("project", ...Object.entries(linkTitles).filter(([kind]) => links?.[kind]).map(([kind, title]) =>
  element("a", {href: links[kind], target: "_blank", rel: "noopener noreferrer", ariaLabel: `${title} of ${name}`}, title)));

export function appsView(closed, id) {
  if (!deploysAny()) return {parts: [heading("Not allowed"), element("p", {}, "This page is for those who may deploy.")]};
  const state = element("p", {role: "status"}, "Reading the catalogue…");
  const tell = (text, mood = "faint") => { put(state, text); state.className = mood; };
  const request = async wish =>
    (await post("apps", wish, AbortSignal.any([closed, AbortSignal.timeout(catalogueSeconds * 1000)]), catalogueSeconds)).json();
  const fail = error => tell(error.message, "bad");
  if (id) return {parts: [heading(id, link("All apps", "#/apps")), applicationForm(id, request, state, tell, fail)]};

  const search = plainInput("search", {type: "search", placeholder: "Search", ariaLabel: "Search"}), gallery = box("gallery");
  const category = element("select", {name: "category", ariaLabel: "Category"}, element("option", {value: ""}, "All categories"));
  request({}).then(({origin, warning, entries}) => {
    const names = entries.flatMap(app => app.categories);
    category.append(...[...new Set(names)].sort()
      .map(value => element("option", {value}, `${value} (${names.filter(name => name === value).length})`)));
    search.oninput = category.oninput = () => {
      const words = search.value.toLowerCase().split(/\s+/);
      const found = entries.filter(app => (!category.value || app.categories.includes(category.value))
        && words.every(word => [app.id, app.name, app.description, app.tags].join(" ").toLowerCase().includes(word)));
      gallery.replaceChildren(...found.map(app => element("div", {className: "card"},
        element("h2", {}, link(app.name || app.id, `#/apps/${app.id}`)), element("p", {className: "faint"}, app.description ?? ""),
        projectLinks(app.links, app.name || app.id))));
      tell(warning ?? `${found.length} of ${entries.length} templates, written by other people: ${origin}`, warning && "busy");
    };
    search.oninput();
  }).catch(fail);
  return {parts: [heading("Apps", category, search), state, gallery]};
}

function applicationForm(id, request, state, tell, fail) {
  const stack = plainInput("stack", {required: true}), host = plainInput("host", {placeholder: "app.example.com"});
  const protects = element("input", {name: "protect", type: "checkbox"}), plan = element("pre", {className: "output", tabIndex: 0});
  const access = box(""), line = commandLine(), next = element("button", {className: "primary", disabled: true}, "Open in the editor");
  const address = box("", element("label", {}, "Host name", host), element("label", {className: "tick"}, protects,
    "Let the reverse proxy ask for a password. In many apps, the first person to open the site becomes its admin."));
  const instructions = element("pre", {className: "output", tabIndex: 0}), links = box("");
  const guide = element("details", {hidden: true, open: true}, element("summary", {}, "Instructions of the template, written for Dokploy"), instructions);
  const form = element("form", {className: "app"}, box("", links, plan, guide), box("", element("label", {}, "Stack", stack), address, access, box("controls", next), state, line));
  const choices = () => ({stack: stack.value || undefined, host: host.value.trim() || undefined, protects: protects.checked});
  let asked = [];
  async function look() {
    const offer = await request({id, choices: choices()});
    put(plan, offer.lines.join("\n"));
    put(instructions, offer.instructions.join("\n"));
    guide.hidden = !offer.instructions.length;
    if (!links.firstChild) links.append(projectLinks(offer.links, id));
    [stack.value, address.hidden, host.required, next.disabled] = [stack.value || offer.name, !offer.needsHost, offer.needsHost, false];
    if (String(asked) !== String(offer.hostAccess)) {
      access.replaceChildren(...offer.hostAccess.map(text => element("label", {className: "tick bad"},
        element("input", {type: "checkbox", required: true}), `I allow this access to the machine, which may amount to root: ${text}`)));
    }
    asked = offer.hostAccess;
    put(line, command("app", "install", id, "--name", stack.value, ...host.value ? ["--host", host.value] : [],
      ...protects.checked ? ["--protect"] : [], ...asked.length ? ["--allow-host-access"] : []));
    tell("");
  }
  stack.onchange = host.onchange = protects.onchange = () => look().catch(fail);
  form.onsubmit = event => {
    event.preventDefault();
    request({id, choices: choices(), accepted: asked}).then(offer => {
      if (offer.compose) return openEditor({...offer, notes: offer.lines, template: id});
      say(`The removed stack ${offer.name} has left data that new passwords would not fit, so these are its last files.`);
      location.hash = `#/deploy/${offer.name}`;
    }, fail);
  };
  look().catch(fail);
  return form;
}
