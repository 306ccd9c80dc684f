// An administrator's clicks for test_personal_logins.py. The result is the second factor's key, two links' secrets,
// and a recovery code.
/* global all, confirmWith, given, press, see, shootSizes, text, type, until */
const {qrRows} = await import("./account.js");
const {post} = await import("./requests.js");
const hex = buffer => [...new Uint8Array(buffer)].map(byte => byte.toString(16).padStart(2, "0")).join("");

// What an authenticator shows, some steps from now.
async function codeOf(key, steps) {
  const bits = [...key].map(letter => "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".indexOf(letter).toString(2).padStart(5, "0")).join("");
  const bytes = Uint8Array.from(bits.match(/.{8}/g), byte => parseInt(byte, 2)), counter = new DataView(new ArrayBuffer(8));
  counter.setUint32(4, Math.floor(Date.now() / 30000) + steps);
  const signer = await crypto.subtle.importKey("raw", bytes, {name: "HMAC", hash: "SHA-1"}, false, ["sign"]);
  const hash = new DataView(await crypto.subtle.sign("HMAC", signer, counter));
  return String(hash.getUint32(hash.getUint8(19) & 15) & 0x7fffffff).slice(-6);
}

async function takeLink() {
  const {value} = await until("the link", () => all("[name=link]")[0]);
  await shootSizes(`${given.pictures}/logins-link`);
  await press("Done");
  await until("the end of the dialog", () => !document.querySelector("dialog"));
  return value.split("/#welcome=")[1];
}

async function invite(name, stacks, same) {
  await press("Invite a user");
  await type("[name=stacks]", stacks);
  await type("[name=name]", "<i>x");
  await press("Invite");
  await see("[role=alert]", '"<i>x" is not a name');
  await type("[name=name]", name);
  await see(".command", same);
  await shootSizes(`${given.pictures}/logins-invite`);
  await press("Invite");
  return takeLink();
}

async function addFactor() {
  await press("Add a second factor");
  const key = text(".factor code").replaceAll(" ", "");
  await type("[name=Password]", given.other);
  await type("[name=Code]", await codeOf(key, 5));
  await press("Add");
  await see("[role=alert]", "the code is wrong");
  await shootSizes(`${given.pictures}/logins-factor`);
  await type("[name=Code]", await codeOf(key, 0));
  await press("Add");
  return [key, await takeRecoveryCodes()];
}

async function takeRecoveryCodes() {
  const codes = (await until("the recovery codes", () => document.querySelector(".codes"))).innerText.split("\n");
  if (codes.length !== 10) throw new Error(`the recovery codes are ${codes}`);
  await shootSizes(`${given.pictures}/logins-recovery`);
  await press("Done");
  await until("the end of the dialog", () => !document.querySelector("dialog"));
  return codes;
}

// The digest is that of the same code from npm's qrcode-terminal.
const rows = JSON.stringify(qrRows("otpauth://totp/ada@localhost?secret=GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ&issuer=Swarm"));
const digest = hex(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(rows)));
if (digest !== "a402a42f7a4d8cd6fc2ea592818ae5dd65bf0c5954f660a3e504add47aff2ea4") throw new Error("the QR code is wrong");

await post("login", {name: given.name, password: given.password});
location.hash = "#/settings/users";
const first = await invite("eve", "shop, blog*", "user add eve --deploy shop --deploy 'blog*' --browser");
await press("New link eve");
await press("Make the link");
const second = await takeLink();
await invite("bob", "shop", "user add bob");
await see("[aria-label=Users]", "bob");
await shootSizes(`${given.pictures}/logins-users`);
await press("Remove bob");
await confirmWith("Remove", "user rm bob");
await until("the list without bob", () => !text("[aria-label=Users]").includes("bob"));

await press("Invite a user");
await type("[name=name]", "boss");
await type("[name=role]", "admin");
await type("[name=password]", "not the password");
await press("Invite");
await see("[role=alert]", "wrong password");
await type("[name=password]", given.password);
await press("Invite");
await takeLink();

// The test has opened the other session, at the login socket.
location.hash = "#/account";
await see("[aria-label=Sessions]", "Chrome on Linux");
await shootSizes(`${given.pictures}/logins-sessions`);
await press("End A browser at local, uid 0");
await confirmWith("End", "");
await until("one session", () => all("[aria-label=Sessions] tbody tr").length === 1);
await press("Change your password");
await type("[name=Password]", "not the password");
for (const name of ["NewPassword", "again"]) await type(`[name=${name}]`, given.other);
await press("Change");
await see("[role=alert]", "wrong password");
await type("[name=Password]", given.password);
await confirmWith("Change", "");

const [former] = await addFactor();
await press("Remove the second factor");
await type("[name=Password]", given.other);
await type("[name=Code]", await codeOf(former, 1));
await confirmWith("Remove", "");
const [key, codes] = await addFactor();
await press("New recovery codes");
await type("[name=Password]", given.other);
await type("[name=Code]", codes[0]);
await press("Make new codes");
const [recovery] = await takeRecoveryCodes();
await see("#view", "10 left");
await shootSizes(`${given.pictures}/logins-account`);
return [key, first, second, recovery.replaceAll(" ", "")].join(" ");
