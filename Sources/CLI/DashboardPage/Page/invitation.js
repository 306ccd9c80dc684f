// The forms that invite a user and change a role. For a deployer they also prepare the stacks.
import {act} from "./actions.js";
import {box, command, element, say} from "./elements.js";
import {actForLink, passwordAgain, plainInput} from "./people.js";
import {address, changeSeconds, post, read} from "./requests.js";
import {restartSeconds, tick} from "./upkeep.js";

const typingMilliseconds = 300;

const wordsOf = (text = "") => text.split(/[\s,]+/).filter(Boolean);
const optionsOf = (option, values) => values.flatMap(value => [option, value]);

const roleCosts = {
  deploy: "A deployer also reads the logs of these stacks, and enters their containers. * stands for any text.",
  view: "A viewer sees no logs, variables or secrets. * stands for any text.",
  admin: "An administrator may do everything, and so is root on every node.",
};

// The steps that running stacks need before a deployer can use them. The form waits while they are being asked for.
function stackSteps() {
  const part = box("fields steps");
  let found = [], asked = "", timer;
  const list = lines => element("ul", {}, ...lines.map(line => element("li", {}, line)));
  function show() {
    const lines = pick => found.flatMap(steps => pick(steps).map(line => `${steps.admission.stack}: ${line}`));
    const lacks = lines(steps => steps.lacks), notes = lines(steps => steps.notes);
    const closed = found.flatMap(steps => steps.admission.entry.Closed);
    const allowing = tick("allows", "Allow what the stacks use now, so that deployers can deploy them:", !found.some(steps => steps.amountsToRoot));
    const restarting = tick("restarts", "Restart these services, so that deployers get a shell in their tasks:", true);
    // A task is confined only if its stack may use all that it has.
    allowing.oninput = () => { restarting.firstChild.disabled = lacks.length > 0 && !allowing.firstChild.checked; };
    allowing.oninput();
    part.replaceChildren(...lacks.length ? [box("", allowing, list(lacks))] : [], ...closed.length ? [box("", restarting, list(closed))] : [],
      ...notes.map(note => element("p", {className: "busy"}, note)));
  }
  function follow(patterns) {
    const wanted = patterns.join(","), form = part.closest("form"), submit = form.querySelector("button.primary");
    if (wanted === asked) return;
    [asked, found, submit.ariaBusy] = [wanted, [], "true"];
    show();
    clearTimeout(timer);
    timer = setTimeout(async () => {
      const answer = await read(address("roles/steps", {deploy: wanted}), changeSeconds).catch(error => error);
      if (wanted !== asked) return;
      found = answer instanceof Error ? [] : answer;
      show();
      if (answer instanceof Error) part.append(element("p", {className: "busy"}, `Cannot tell what the stacks need: ${answer.message}`));
      submit.ariaBusy = "false";
      form.oninput();
    }, typingMilliseconds);
  }
  const chosen = ({allows, restarts}) => found.filter(steps => steps.lacks.length ? allows : restarts && steps.admission.entry.Closed.length)
    .map(steps => steps.admission);
  const same = values => chosen(values).map(({stack, entry}) => ` && ${command("stack", "allow", "--as-it-runs", stack)}`
    + (values.restarts && entry.Closed.length ? ` && ${command("service", "restart", ...entry.Closed)}` : "")).join("");
  // Its outcome arrives as a notice, because a restart may take minutes.
  async function carryOut(name, deploy, values) {
    if (!deploy.length) return;
    const stacks = chosen(values);
    try {
      const open = await (await post("roles/admit", {name, deploy, stacks, restarts: Boolean(values.restarts)}, undefined, restartSeconds)).json();
      if (open.length) say(open.join("\n"), "busy");
      else if (stacks.length) say(`${name} can now use ${stacks.map(({stack}) => stack).join(", ")}.`, "good");
    } catch (error) { say(`The stacks are not ready for ${name}: ${error.message}`); }
  }
  return {part, follow, same, carryOut};
}

// `user` has the present role, if there is one. `begin` needs the fields to be in their form.
function roleFields(user = {Admin: false, Deploy: [], View: []}) {
  const role = element("select", {name: "role"},
    ...[["deploy", "Deploys some stacks"], ["view", "Views some stacks"], ["admin", "Administrator"]]
      .map(([value, text]) => element("option", {value}, text)));
  role.value = user.Admin ? "admin" : user.View.length && !user.Deploy.length ? "view" : "deploy";
  const stacks = plainInput("stacks", {required: true, placeholder: "shop, blog*", value: (role.value === "view" ? user.View : user.Deploy).join(", ")});
  const viewed = plainInput("viewed", {value: role.value === "deploy" ? user.View.join(", ") : ""});
  const password = passwordAgain(false), steps = stackSteps();
  const rights = given => given.role === "admin" ? {admin: true, deploy: [], view: []}
    : {deploy: given.role === "deploy" ? wordsOf(given.stacks) : [], view: wordsOf(given.role === "view" ? given.stacks : given.viewed)};
  const begin = role.oninput = stacks.oninput = () => {
    stacks.parentNode.hidden = stacks.disabled = role.value === "admin";
    viewed.parentNode.hidden = viewed.disabled = role.value !== "deploy";
    password.want(role.value === "admin" && !user.Admin);
    steps.follow(role.value === "deploy" ? wordsOf(stacks.value) : []);
  };
  return {inputs: [["Role", role], ["Stacks", stacks], ["Stacks that they only view (optional)", viewed], password.element, steps.part], rights, steps, begin};
}

// With `oidc`, the user logs in through the provider.
export function inviteUser(refresh, oidc) {
  const name = plainInput("name", {required: true, autocomplete: "off"}), {inputs, rights, steps, begin} = roleFields();
  let sent;
  actForLink(() => name.value.trim(), () => { refresh(); steps.carryOut(name.value.trim(), rights(sent).deploy, sent); }, {
    title: "Invite a user", verb: "Invite", path: "people/add", inputs: [["Name", name], ...inputs], cost: given => roleCosts[given.role],
    same(given) {
      const {admin, deploy, view} = rights(given);
      return command("user", "add", given.name.trim() || "NAME", ...admin ? ["--admin"] : [], ...optionsOf("--deploy", deploy),
        ...optionsOf("--view", view), oidc ? "--oidc" : "--browser") + steps.same(given);
    },
    wish(given) {
      sent = given;
      return {name: given.name.trim(), ...rights(given), password: given.password, admits: true, oidc};
    },
  });
  begin();
}

export function changeRole(user, refresh) {
  const {inputs, rights, steps, begin} = roleFields(user), name = user.Name;
  const changes = (kind, old, now) => [...optionsOf(`--${kind}-add`, now.filter(one => !old.includes(one))),
    ...optionsOf(`--${kind}-rm`, old.filter(one => !now.includes(one)))];
  let sent;
  act({
    title: `Change the role of ${name}`, verb: "Change", path: "roles/change", inputs,
    cost: given => `${roleCosts[given.role]} A change ends the user's open shells and logs.`,
    same(given) {
      const {admin, deploy, view} = rights(given);
      return command("user", "update", name, ...admin ? ["--admin"]
        : [...user.Admin ? ["--no-admin"] : [], ...changes("deploy", user.Deploy, deploy), ...changes("view", user.View, view)]) + steps.same(given);
    },
    wish(given) {
      sent = given;
      return {name, ...rights(given), password: given.password};
    },
    done() { refresh(); steps.carryOut(name, rights(sent).deploy, sent); },
  });
  begin();
}
