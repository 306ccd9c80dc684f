// The cluster's users, and the login of the person at this browser.
import {act, dialog} from "./actions.js";
import {box, button, clock, command, commandLine, element, facts, heading, put, rowButton, section, table} from "./elements.js";
import {storySeconds} from "./history.js";
import {cluster} from "./page.js";
import {read, repeat} from "./requests.js";
import {onlyIf, roleText} from "./rights.js";

const shortestPassword = 15, factorBytes = 20;

const wordsOf = text => text.split(/[\s,]+/).filter(Boolean);
export const plainInput = (name, properties) => element("input", {name, spellcheck: false, autocapitalize: "off", ...properties});
const passwordInput = (name, autocomplete) => element("input", {name, type: "password", required: true, autocomplete});
const codeInput = () => plainInput("Code", {required: true, inputMode: "numeric", autocomplete: "one-time-code"});

function showLink(name, {secret, until, base, warnings}) {
  // The address that has led here is the best one, unless it works only on this machine or in this browser.
  const isShared = cluster.hasLogin && !/^(localhost|127\.[\d.]+|\[::1\])$/.test(location.hostname);
  const value = `${!isShared && base || location.origin}/#welcome=${secret}`;
  if (!isShared && !base) warnings.push("Others cannot open this address. Run `swarmctl dashboard enable`, and make a new link.");
  const input = plainInput("link", {readOnly: true, value, onfocus: () => input.select()});
  const copy = button("Copy", () => navigator.clipboard.writeText(input.value).then(() => put(copy, "Copied"), () => input.focus()));
  copy.hidden = !navigator.clipboard;
  const node = dialog(`The link for ${name}`, "", element("form", {method: "dialog"},
    element("label", {}, "Send it in private", input),
    element("p", {className: "cost"}, `Whoever opens it chooses the password. It works once, until ${clock(until, {timeStyle: "short"})}, `
      + "and is not shown again."),
    element("p", {className: "busy cost"}, warnings.join("\n")), box("controls", copy, button("Done", () => node.close(), "primary"))));
}

// Asks, and then shows the link that the answer has.
function actForLink(nameOf, refresh, options) {
  let answer;
  act({...options, outcome(given) { answer = given; return [""]; }, done() { showLink(nameOf(), answer); refresh(); }});
}

function inviteUser(refresh) {
  const name = plainInput("name", {required: true, autocomplete: "off"});
  const stacks = plainInput("stacks", {required: true, placeholder: "shop, blog*"});
  const role = element("select", {name: "role"},
    ...[["deploy", "Deploys some stacks"], ["view", "Views some stacks"], ["admin", "Administrator"]]
      .map(([value, text]) => element("option", {value}, text)));
  role.oninput = () => { stacks.parentNode.hidden = stacks.disabled = role.value === "admin"; };
  const costs = {
    deploy: "A deployer also reads the logs of these stacks, and enters their containers. * stands for any text. "
      + "If a stack has a domain or publishes a port, also use “Allow a stack more” on this page, or they cannot deploy it.",
    view: "A viewer sees no logs, variables or secrets. * stands for any text.",
    admin: "An administrator may do everything, and so is root on every node.",
  };
  actForLink(() => name.value.trim(), refresh, {
    title: "Invite a user", verb: "Invite", path: "people/add", inputs: [["Name", name], ["Role", role], ["Stacks", stacks]],
    cost: given => costs[given.role],
    same: given => command("user", "add", given.name.trim() || "NAME",
      ...given.role === "admin" ? ["--admin"] : wordsOf(given.stacks).flatMap(stack => [`--${given.role}`, stack]), "--browser"),
    wish: given => ({name: given.name.trim(), [given.role]: given.role === "admin" || wordsOf(given.stacks)}),
  });
}

const resetLogin = ({Name, HasPassword}, refresh) => actForLink(() => Name, refresh, {
  title: HasPassword ? `Reset the login of ${Name}` : `New link for ${Name}`, verb: HasPassword ? "Reset" : "Make the link",
  path: "people/reset", isHarmful: HasPassword, same: () => command("user", "invite", Name, "--browser"), wish: () => ({name: Name}),
  cost: () => (HasPassword ? "The password and the second factor end at once, and so do their sessions. " : "")
    + "You get a link that sets a password, and an earlier link ends.",
});

const removeUser = ({Name}, refresh) => act({
  title: `Remove ${Name}`, verb: "Remove", path: "people/remove", isHarmful: true, done: refresh,
  same: () => command("user", "rm", Name), wish: () => ({name: Name}),
  cost: () => "The user's sessions and connections end. Their stacks keep running.",
});

const loginText = user => [user.HasPassword && (user.HasSecondFactor ? "password and code" : "password"),
  user.Keys.length && "keys", (user.LinkUntil || user.InvitedUntil) && "invited"].filter(Boolean).join(", ") || "none";

export function usersSection(closed) {
  const problem = element("p", {className: "bad"});
  const isOwn = user => cluster.caller.IsUser && user.Name === cluster.caller.Name;
  const list = table([
    {title: "Name", isLong: true, text: user => user.Name, mood: () => "name"},
    {title: "Role", isLong: true, text: roleText}, {title: "Login", isLong: true, text: loginText},
    {title: "Expires", text: user => user.ExpiresAt && new Date(user.ExpiresAt).toLocaleDateString()},
    {title: "", parts: user => onlyIf(!isOwn(user), () => [
      rowButton(user.HasPassword ? "Reset" : "New link", user.Name, () => resetLogin(user, refresh)),
      rowButton("Remove", user.Name, () => removeUser(user, refresh))])},
  ], "The cluster has no users yet.");
  list.hidden = true;
  async function refresh() {
    try { list.show(await read("people")); } catch (error) { return put(problem, error.message); }
    put(problem, "");
    list.hidden = false;
  }
  repeat(storySeconds, closed, refresh);
  return section("Users", [button("Invite a user", () => inviteUser(refresh))], list, problem, commandLine(command("user", "ls")));
}

// A field for a form whose request the server answers only after the password. It hides if the login has none.
export function passwordAgain() {
  const input = passwordInput("password", "current-password"), label = element("label", {}, "Your password, once more", input);
  // Without an answer the field stays.
  read("people/account").then(({asksPassword}) => { label.hidden = input.disabled = !asksPassword; }, () => {});
  return {element: label, value: () => input.value};
}

// Asks for the present password too. `parts` come before the fields.
function changeLogin({title, verb, cost, inputs, wish, notice, isHarmful, parts = []}, done) {
  const present = passwordInput("Password", "current-password");
  act({
    title, verb, path: "people/account", isHarmful, done, wish, inputs: [["Present password", present], ...inputs], same: () => "",
    cost: () => `${cost} Your other sessions end.`, outcome: () => [notice, "good"],
  });
  // Password managers need the name.
  present.form.prepend(element("input", {autocomplete: "username", value: cluster.caller.Name, hidden: true}), ...parts);
}

function changePassword(done) {
  const [first, second] = ["NewPassword", "again"].map(name => passwordInput(name, "new-password"));
  first.minLength = shortestPassword;
  first.oninput = second.oninput = () => second.setCustomValidity(first.value === second.value ? "" : "The two passwords differ.");
  changeLogin({
    title: "Change your password", verb: "Change", inputs: [["New password", first], ["The same again", second]],
    cost: `Take at least ${shortestPassword} characters, such as a few unrelated words.`, notice: "Your password is changed.",
    wish: ({Password, NewPassword}) => ({Password, NewPassword}),
  }, done);
}

const bitsOf = bytes => [...bytes].map(byte => byte.toString(2).padStart(8, "0")).join("");

// The rows of a QR code (ISO/IEC 18004) of version 6 with level L and mask 0, which holds 134 characters of ASCII.
export function qrRows(text) {
  const size = 41, blockBytes = 68, checkBytes = 18, format = "111011111000100";
  const times = (a, b) => b ? (b & 1 ? a : 0) ^ times(a << 1 ^ (a >> 7) * 0x11d, b >> 1) : 0;
  const data = `0100${bitsOf([text.length, ...new TextEncoder().encode(text)])}0000`.match(/.{8}/g).map(bits => parseInt(bits, 2));
  for (let index = 0; data.length < 2 * blockBytes; index++) data.push(index % 2 ? 0x11 : 0xec);
  let divisor = [1];
  for (let root = 1; divisor.length <= checkBytes; root = times(root, 2)) {
    divisor = [...divisor, 0].map((value, index, all) => value ^ times(all[index - 1] ?? 0, root));
  }
  const [first, second] = [data.slice(0, blockBytes), data.slice(blockBytes)].map(block => [...block, ...block.reduce(
    (rest, byte) => [...rest.slice(1), 0].map((value, index) => value ^ times(divisor[index + 1], byte ^ rest[0])), Array(checkBytes).fill(0))]);
  const bits = [...bitsOf(first.flatMap((byte, index) => [byte, second[index]]))];
  const rows = Array.from({length: size}, (_, y) => Array.from({length: size}, (_, x) => {
    const ring = (column, row) => Math.max(Math.abs(x - column), Math.abs(y - row));
    const corner = Math.min(ring(3, 3), ring(size - 4, 3), ring(3, size - 4)), mark = ring(size - 7, size - 7);
    if (corner <= 4) return corner !== 2 && corner !== 4;
    return mark <= 2 ? mark !== 1 : x === 6 || y === 6 ? (x + y) % 2 === 0 : null;
  }));
  [...format].forEach((bit, index) => {
    rows[8][index < 6 ? index : index === 6 ? 7 : size - 15 + index] = bit === "1";
    rows[index < 7 ? size - 1 - index : index < 9 ? 15 - index : 14 - index][8] = bit === "1";
  });
  rows[size - 8][8] = true;
  for (let right = size - 1, isUp = true; right > 0; right -= right === 8 ? 3 : 2, isUp = !isUp) {
    for (let step = 0; step < 2 * size; step++) {
      const x = right - step % 2, y = isUp ? size - 1 - (step >> 1) : step >> 1;
      rows[y][x] ??= (bits.shift() === "1") !== ((x + y) % 2 === 0);
    }
  }
  return rows;
}

function qrCode(text) {
  const rows = qrRows(text), margin = 4, side = rows.length + 2 * margin;
  const canvas = element("canvas", {className: "qr", width: side, height: side, role: "img", ariaLabel: "QR code of the key"});
  const pen = canvas.getContext("2d");
  rows.forEach((row, y) => row.forEach((isDark, x) => isDark && pen.fillRect(margin + x, margin + y, 1, 1)));
  return canvas;
}

function addFactor(done) {
  const key = crypto.getRandomValues(new Uint8Array(factorBytes));
  const secret = bitsOf(key).replace(/.{5}/g, bits => "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[parseInt(bits, 2)]);
  const account = `${cluster.caller.Name}@${location.hostname}`.replace(/[^\w.@-]/g, "").slice(0, 60);
  changeLogin({
    title: "Add a second factor", verb: "Add", inputs: [["Code that the app shows", codeInput()]],
    parts: [box("factor", qrCode(`otpauth://totp/${account}?secret=${secret}&issuer=Swarm`), element("p", {},
      "Scan this with an authenticator app, or give it this key: ", element("code", {}, secret.replace(/.{4}\B/g, "$& "))))],
    cost: "If you lose the app, an administrator resets your login.", notice: "From now on, your login asks for a code.",
    wish: given => ({...given, FactorKey: [...key].map(byte => byte.toString(16).padStart(2, "0")).join("")}),
  }, done);
}

const removeFactor = done => changeLogin({
  title: "Remove the second factor", verb: "Remove", isHarmful: true, inputs: [["Code that the app shows", codeInput()]],
  cost: "Your password alone will be enough.", notice: "The second factor is removed.", wish: given => ({...given, FactorKey: ""}),
}, done);

export function accountView(closed) {
  const known = facts(), controls = box("controls"), note = element("p", {className: "faint"}), problem = element("p", {className: "bad"});
  async function refresh() {
    let own;
    try { own = (await read("people/account")).identity; } catch (error) { return put(problem, error.message); }
    put(problem, "");
    known.show([["Name", own.Name], ["Role", roleText(own)], ["Expires", own.ExpiresAt && new Date(own.ExpiresAt).toLocaleString()],
      ["Second factor", own.HasPassword && (own.HasSecondFactor ? "on" : "off")]]);
    put(note, own.HasPassword ? "" : own.IsUser ? "You have no password. An administrator can give you a link that sets one."
      : "This login is no user's. Invite yourself in the settings, to get a password of your own.");
    const buttons = onlyIf(own.HasPassword, () => [button("Change your password", () => changePassword(refresh)), own.HasSecondFactor
      ? button("Remove the second factor", () => removeFactor(refresh)) : button("Add a second factor", () => addFactor(refresh))]);
    if (controls.textContent !== buttons.map(node => node.textContent).join("")) controls.replaceChildren(...buttons);
  }
  repeat(storySeconds, closed, refresh);
  return {parts: [heading("Your account"), box("card", known, controls, note, problem)]};
}
