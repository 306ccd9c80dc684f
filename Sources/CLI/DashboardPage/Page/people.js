// The cluster's users.
import {act, dialog} from "./actions.js";
import {box, button, clock, command, commandLine, element, put, rowButton, section, table} from "./elements.js";
import {storySeconds} from "./history.js";
import {changeRole, inviteUser} from "./invitation.js";
import {cluster} from "./page.js";
import {read, repeat} from "./requests.js";
import {onlyIf, roleText} from "./rights.js";

export const plainInput = (name, properties) => element("input", {name, spellcheck: false, autocapitalize: "off", ...properties});
export const passwordInput = (name, autocomplete) => element("input", {name, type: "password", required: true, autocomplete});

function showLink(name, {secret, url, until, base, warnings}) {
  // The address that has led here is the best one, unless it works only on this machine or in this browser.
  const isShared = cluster.hasLogin && !/^(localhost|127\.[\d.]+|\[::1\])$/.test(location.hostname);
  const value = url ?? `${!isShared && base || location.origin}/#welcome=${secret}`;
  if (!url && !isShared && !base) warnings.push("Others cannot open this address. Run `swarmctl dashboard enable`, and make a new link.");
  const input = plainInput("link", {readOnly: true, value, onfocus: () => input.select()});
  const copy = button("Copy", () => navigator.clipboard.writeText(input.value).then(() => put(copy, "Copied"), () => input.focus()));
  copy.hidden = !navigator.clipboard;
  const node = dialog(`The link for ${name}`, "", element("form", {method: "dialog"},
    element("label", {}, "Send it in private", input),
    element("p", {className: "cost"}, `Whoever opens it ${url ? "becomes this user with their own account" : "chooses the password"}. `
      + `It works once, until ${clock(until, {timeStyle: "short"})}, and is not shown again.`),
    element("p", {className: "busy cost"}, warnings.join("\n")), box("controls", copy, button("Done", () => node.close(), "primary"))));
}

// Asks, and then shows the link that the answer has.
export function actForLink(nameOf, refresh, options) {
  let answer;
  act({...options, outcome(given) { answer = given; return [""]; }, done() { showLink(nameOf(), answer); refresh(); }});
}

const resetLogin = ({Name, Admin, HasPassword}, refresh) => actForLink(() => Name, refresh, {
  title: HasPassword ? `Reset the login of ${Name}` : `New link for ${Name}`, verb: HasPassword ? "Reset" : "Make the link",
  path: "people/reset", isHarmful: HasPassword, same: () => command("user", "invite", Name, "--browser"),
  inputs: onlyIf(Admin, () => [passwordAgain().element]), wish: ({password}) => ({name: Name, password}),
  cost: () => (HasPassword ? "The password and the second factor end at once, and so do their sessions. " : "")
    + "You get a link that sets a password, and an earlier link ends.",
});

const inviteAgain = ({Name, Admin}, refresh) => actForLink(() => Name, refresh, {
  title: `New link for ${Name}`, verb: "Make the link", path: "people/reset", isHarmful: true,
  same: () => command("user", "invite", Name, "--oidc"), inputs: onlyIf(Admin, () => [passwordAgain().element]),
  wish: ({password}) => ({name: Name, password, oidc: true}),
  cost: () => "The user's sessions and an earlier link end. The account that logs in with the new link becomes this user.",
});

const removeUser = ({Name, Provider}, refresh) => act({
  title: `Remove ${Name}`, verb: "Remove", path: "people/remove", isHarmful: true, done: refresh,
  same: () => command("user", "rm", Name), wish: () => ({name: Name}),
  cost: () => "The user's sessions and connections end. Their stacks keep running."
    + (Provider?.Subject ? " Their account at the provider is blocked here." : ""),
});

const loginText = user => [user.HasPassword && (user.HasSecondFactor ? "password and code" : "password"),
  user.Provider?.Subject && "single sign-on", user.Keys.length && "keys", (user.LinkUntil || user.InvitedUntil) && "invited"].filter(Boolean).join(", ") || "none";

export function usersSection(closed) {
  const problem = element("p", {className: "bad"});
  const isOwn = user => cluster.caller.IsUser && user.Name === cluster.caller.Name;
  let users = [];
  const list = table([
    {title: "Name", isLong: true, text: user => user.Name, mood: () => "name"},
    {title: "Role", isLong: true, text: roleText}, {title: "Login", isLong: true, text: loginText},
    {title: "Expires", text: user => user.ExpiresAt && new Date(user.ExpiresAt).toLocaleDateString()},
    {title: "", parts: user => onlyIf(!isOwn(user), () => [
      ...onlyIf(user.Provider?.IsInvited ?? true, () => [
        rowButton("Change the role", `of ${user.Name}`, () => changeRole(users.find(other => other.Name === user.Name), refresh)),
        rowButton(user.HasPassword ? "Reset" : "New link", user.Name, () => (user.Provider ? inviteAgain : resetLogin)(user, refresh))]),
      rowButton("Remove", user.Name, () => removeUser(user, refresh))])},
  ], "The cluster has no users yet.");
  list.hidden = true;
  async function refresh() {
    try { users = await read("people"); } catch (error) { return put(problem, error.message); }
    list.show(users);
    put(problem, "");
    list.hidden = false;
  }
  repeat(storySeconds, closed, refresh);
  return section("Users", [button("Invite a user", () => inviteUser(refresh))], list, problem, commandLine(command("user", "ls")));
}

// A field for a form whose request the server answers only after the password. It hides if the login has none, and
// while it is not wanted.
export function passwordAgain(isWanted = true) {
  const input = passwordInput("password", "current-password"), label = element("label", {}, "Your password, once more", input);
  // Without an answer the field stays.
  let hasPassword = true;
  function want(isNeeded) {
    isWanted = isNeeded;
    label.hidden = input.disabled = !(isWanted && hasPassword);
  }
  want(isWanted);
  read("people/account").then(({asksPassword}) => { hasPassword = asksPassword; want(isWanted); }, () => {});
  return {element: label, value: () => input.value, want};
}
