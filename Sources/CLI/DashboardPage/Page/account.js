// The login of the person at this browser: the password, the second factor and the sessions.
import {act, dialog} from "./actions.js";
import {box, button, count, element, facts, heading, put, rowButton, section, table} from "./elements.js";
import {storySeconds} from "./history.js";
import {cluster} from "./page.js";
import {passwordInput, plainInput} from "./people.js";
import {read, repeat} from "./requests.js";
import {onlyIf, roleText} from "./rights.js";

const shortestPassword = 15, factorBytes = 20;

const codeInput = () => plainInput("Code", {required: true, inputMode: "numeric", autocomplete: "one-time-code"});
const anyCode = () => ["Code that the app shows, or a recovery code", codeInput()];

function showRecoveryCodes(codes) {
  const text = codes.join("\n");
  const copy = button("Copy", () => navigator.clipboard.writeText(text).then(() => put(copy, "Copied")));
  copy.hidden = !navigator.clipboard;
  const node = dialog("Your recovery codes", "", element("form", {method: "dialog"}, element("pre", {className: "codes"}, text),
    element("p", {className: "cost"}, "Each replaces a code of the app once. Keep them apart from your password: they are not shown again."),
    box("controls", copy, button("Done", () => node.close(), "primary"))));
}

// Asks for the present password too. `parts` come before the fields.
function changeLogin({title, verb, cost, inputs, wish, notice, isHarmful, parts = []}, done) {
  const present = passwordInput("Password", "current-password");
  act({
    title, verb, path: "people/account", isHarmful, wish, inputs: [["Present password", present], ...inputs], same: () => "",
    cost: () => `${cost} Your other sessions end.`, outcome: () => [notice, "good"],
    done({recoveryCodes}) {
      if (recoveryCodes.length) showRecoveryCodes(recoveryCodes);
      done();
    },
  });
  // Password managers need the name.
  present.form.prepend(element("input", {autocomplete: "username", value: cluster.caller.Name, hidden: true}), ...parts);
}

function changePassword(hasFactor, done) {
  const [first, second] = ["NewPassword", "again"].map(name => passwordInput(name, "new-password"));
  first.minLength = shortestPassword;
  first.oninput = second.oninput = () => second.setCustomValidity(first.value === second.value ? "" : "The two passwords differ.");
  changeLogin({
    title: "Change your password", verb: "Change",
    inputs: [["New password", first], ["The same again", second], ...onlyIf(hasFactor, () => [anyCode()])],
    cost: `Take at least ${shortestPassword} characters, such as a few unrelated words.`, notice: "Your password is changed.",
    wish: ({Password, NewPassword, Code}) => ({Password, NewPassword, Code}),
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
    cost: "You get recovery codes, in case you lose the app.", notice: "From now on, your login asks for a code.",
    wish: given => ({...given, FactorKey: [...key].map(byte => byte.toString(16).padStart(2, "0")).join("")}),
  }, done);
}

const removeFactor = done => changeLogin({
  title: "Remove the second factor", verb: "Remove", isHarmful: true, inputs: [anyCode()],
  cost: "Your password alone will be enough.", notice: "The second factor is removed.", wish: given => ({...given, FactorKey: ""}),
}, done);

const renewRecoveryCodes = done => changeLogin({
  title: "New recovery codes", verb: "Make new codes", inputs: [anyCode()], cost: "Your present recovery codes end.",
  notice: "You have new recovery codes.", wish: given => ({...given, NewRecoveryCodes: true}),
}, done);

const sessionName = ({Client, Address}) => `${Client || "A browser"} at ${Address}`;
const endSession = (session, done) => act({
  title: "End a session", verb: "End", path: `people/sessions/${session.ID}`, isHarmful: true, done, same: () => "",
  cost: () => `${sessionName(session)} is logged out. If that login was not yours, change your password too.`,
});

export function accountView(closed) {
  const known = facts(), controls = box("controls"), note = element("p", {className: "faint"}), problem = element("p", {className: "bad"});
  const moment = time => new Date(time).toLocaleString([], {dateStyle: "medium", timeStyle: "short"});
  const sessions = table([
    {title: "Browser", isLong: true, text: session => session.Client || "unknown", mood: () => "name"},
    {title: "Address", isLong: true, text: session => session.Address},
    {title: "Logged in", isLong: true, text: session => moment(session.BeganAt)},
    {title: "Last used", isLong: true, text: session => session.IsCurrent ? "this browser" : moment(session.UsedAt)},
    {title: "Ends by", isLong: true, text: session => moment(session.ExpiresAt)},
    {title: "", parts: session => onlyIf(!session.IsCurrent, () => [rowButton("End", sessionName(session), () => endSession(session, refresh))])},
  ], "Sessions are listed once all nodes are upgraded.");
  async function refresh() {
    let own;
    try {
      own = (await read("people/account")).identity;
      sessions.show(await read("people/sessions"));
    } catch (error) { return put(problem, error.message); }
    put(problem, own.WrongCodes ? `After your password, somebody has entered ${count(own.WrongCodes, "wrong code")}. `
      + "If that was not you, change your password." : "");
    known.show([["Name", own.Name], ["Role", roleText(own)], ["Expires", own.ExpiresAt && new Date(own.ExpiresAt).toLocaleString()],
      ["Second factor", own.HasPassword && (own.HasSecondFactor ? "on" : "off")],
      ["Recovery codes", own.HasSecondFactor && `${own.RecoveryCodes} left`]]);
    put(note, own.HasPassword ? "" : own.IsByProvider ? "You log in through single sign-on, so your provider has your password."
      : own.IsUser ? "You have no password. An administrator can give you a link that sets one."
      : "This login is no user's. Invite yourself in the settings, to get a password of your own.");
    const buttons = onlyIf(own.HasPassword, () => [button("Change your password", () => changePassword(own.HasSecondFactor, refresh)),
      ...own.HasSecondFactor
        ? [button("New recovery codes", () => renewRecoveryCodes(refresh)), button("Remove the second factor", () => removeFactor(refresh))]
        : [button("Add a second factor", () => addFactor(refresh))]]);
    if (controls.textContent !== buttons.map(node => node.textContent).join("")) controls.replaceChildren(...buttons);
  }
  repeat(storySeconds, closed, refresh);
  return {parts: [heading("Your account"), box("card", known, controls, note, problem), section("Sessions", [], sessions)]};
}
