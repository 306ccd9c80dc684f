// Changes to the cluster. Each asks first, with what it costs and the command that does the same.
import {editImage} from "./editor.js";
import {box, button, command, commandLine, count, element, put, say} from "./elements.js";
import {look} from "./page.js";
import {post, read} from "./requests.js";
import {isJob} from "./services.js";

const silentMilliseconds = 1000;

// Opens a modal dialog, and removes it when it closes.
export function dialog(title, className, ...children) {
  const node = element("dialog", {className, ariaLabel: title}, element("h2", {}, title), ...children);
  node.addEventListener("close", () => node.remove());
  document.body.append(node);
  node.showModal();
  return node;
}

// `inputs` are [label, element] pairs or other parts of the form. `cost`, `same` and `wish` get the values of its enabled
// fields by name. Instead of `cost`, `asksCost` fetches the text; nothing is sent before it is shown. `outcome` turns the
// answer into a notice and its mood, and `done` gets the answer too. `consent` is the text of a box that appears once a
// refusal names --allow-loss; its value is `allowsLoss`. `path` may be a function of the values. If `instead` returns true
// for them, it has done the work, and nothing is sent.
export function act({title, verb, path, same, inputs = [], cost, asksCost, wish = values => values, waiting, done, isHarmful, seconds, consent,
  instead, outcome = warnings => [warnings.join("\n"), "busy"]}) {
  const costs = element("p", {className: "cost", role: "status"}), line = commandLine();
  const problem = element("p", {role: "alert"});
  const submit = element("button", {className: isHarmful ? "harmful" : "primary"}, verb), cancel = button("Cancel", () => node.close());
  const form = element("form", {}, ...inputs.map(part => Array.isArray(part) ? element("label", {}, ...part) : part), costs, line,
    problem, box("controls", cancel, submit));
  const values = () => Object.fromEntries([...form.elements].filter(input => input.name && !input.disabled)
    .map(input => [input.name, input.type === "checkbox" ? input.checked : input.value]));
  const tell = (text, mood) => { put(problem, text); problem.className = mood; };
  form.oninput = () => {
    put(line, same(values()));
    if (cost) put(costs, cost(values()));
  };
  form.onsubmit = async event => {
    event.preventDefault();
    // Disabling the button would drop the keyboard focus.
    if (submit.ariaBusy === "true") return;
    if (instead?.(values())) return node.close();
    submit.ariaBusy = "true";
    // Closing the dialog does not take the request back.
    put(cancel, "Close");
    const patience = setTimeout(
      () => tell(waiting?.(values()) ?? "The managers have not answered yet.", ""), silentMilliseconds);
    try {
      const answer = await (await post(typeof path === "function" ? path(values()) : path, wish(values()), undefined, seconds)).json();
      say(...outcome(answer));
      node.close();
      done?.(answer);
    } catch (error) {
      const text = error.message + (error.isLate ? "\nThe change may have been made, or may still go on: look before you try again." : "");
      if (node.open) tell(text, "bad"); else say(text);
      if (consent && text.includes("--allow-loss") && !form.elements.allowsLoss) {
        problem.after(element("label", {className: "choice bad"}, element("input", {name: "allowsLoss", type: "checkbox"}), consent));
      }
    }
    clearTimeout(patience);
    submit.ariaBusy = "false";
    look();
  };
  const node = dialog(title, "", form);
  form.oninput();
  if (!asksCost) return;
  submit.ariaBusy = "true";
  put(costs, "Asking the managers what this stops…");
  asksCost().catch(error => `Cannot tell what this stops: ${error.message}`).then(text => {
    put(costs, text);
    submit.ariaBusy = "false";
  });
}

export function scale(service) {
  const input = element("input", {name: "replicas", type: "number", min: 0, required: true, value: service.Scale});
  act({
    title: `Scale ${service.Name}`, verb: "Scale", path: `services/${service.ID}/scale`, inputs: [["Tasks", input]],
    same: ({replicas}) => command("service", "scale", `${service.Name}=${replicas}`),
    wish: ({replicas}) => ({replicas: Number(replicas)}),
    cost({replicas}) {
      const more = replicas - service.Scale;
      if (replicas === "" || !more) return `It has ${count(Number(service.Scale), "task")} now.`;
      if (more > 0) return `This starts ${count(more, "task")}.`;
      return `This stops ${count(-more, "task")}.` + (Number(replicas) ? "" : " The service then answers nobody.");
    },
  });
}

// A stack's service gets another image through its file, or else the next deployment would undo the change.
export function updateImage(service) {
  const prefix = `${service.Stack}_`, isInFile = image => service.Stack && service.Name.startsWith(prefix) && image !== service.Image;
  act({
    title: `Update ${service.Name}`, verb: "Update", path: `services/${service.ID}/image`,
    inputs: [["Image", element("input", {name: "image", required: true, spellcheck: false, value: service.Image})]],
    same: ({image}) => isInFile(image) ? command("stack", "edit", service.Stack) : command("service", "update", "--image", image, service.Name),
    instead({image}) {
      if (isInFile(image)) editImage(service.Stack, service.Name.slice(prefix.length), image);
      return isInFile(image);
    },
    cost: ({image}) => isInFile(image) ? `The editor opens the file of ${service.Stack} with this image, and you deploy it there.`
      : "If the image, or what its tag points to, is another one, "
      + `${isJob(service) ? "the job changes" : "all tasks are replaced"}. ${service.Pace}`,
    waiting: ({image}) => `The managers ask the registry of ${image} for its digest.`,
  });
}

export const restart = service => act({
  title: `Restart ${service.Name}`, verb: "Restart", path: `services/${service.ID}/restart`,
  same: () => command("service", "restart", service.Name),
  cost: () => `All tasks are replaced. ${service.Pace}`,
});

// `advice` is the purpose of the remedy that has led here.
export const rollBack = (service, advice) => act({
  title: `Roll back ${service.Name}`, verb: "Roll back", path: `services/${service.ID}/rollback`,
  same: () => command("service", "rollback", service.Name),
  cost: () => (advice ? `${advice}.\n` : "") + `The service returns to what it was before its last update, with the image ${service.Former}. `
    + "Tasks that differ from that are replaced."
    + (service.UpdateState?.startsWith("rollback") ? " That update was itself a rollback: the version that it took back returns." : ""),
});

export const promote = service => act({
  title: `Promote the canary of ${service.Name}`, verb: "Promote", path: `services/${service.ID}/promote`,
  same: () => command("service", "promote", service.Name),
  cost: () => `All other tasks are replaced with the canary's version. ${service.Pace}`,
});

export const drain = node => act({
  title: `Drain ${node.Hostname}`, verb: "Drain", path: `nodes/${node.ID}/availability`, isHarmful: true,
  same: () => command("node", "drain", node.Hostname), wish: () => ({availability: "drain"}),
  asksCost: async () => (await read(`nodes/${node.ID}/drain`)).join("\n\n"),
});

export const activate = node => act({
  title: `Activate ${node.Hostname}`, verb: "Activate", path: `nodes/${node.ID}/availability`,
  same: () => command("node", "activate", node.Hostname), wish: () => ({availability: "active"}),
  cost: () => "The node takes tasks again. Those that run elsewhere stay there.",
});
