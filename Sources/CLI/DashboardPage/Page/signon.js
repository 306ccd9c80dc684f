// The settings of single sign-on.
import {act} from "./actions.js";
import {box, button, command, commandLine, element, facts, put, rowButton, say, section, table} from "./elements.js";
import {storySeconds} from "./history.js";
import {inviteUser} from "./invitation.js";
import {cluster} from "./page.js";
import {passwordAgain} from "./people.js";
import {post, read, repeat} from "./requests.js";
import {copyable, labelled, listedWords, moreFields, optionWords, secretInput, textInput} from "./setup.js";

const signOnCommand = (...words) => command("dashboard", "oidc", ...words);
const linesOf = text => text.split("\n").map(line => line.trim()).filter(Boolean);
const findings = ({Checks, Warnings}, ...first) =>
  [[...first, ...Checks, ...Warnings.map(text => `WARNING: ${text}`)].join("\n"), Warnings.length ? "busy" : "good"];

function changeSettings(known, done) {
  const area = (name, value, placeholder) => element("textarea", {name, value, placeholder, spellcheck: false});
  // The link of `swarmctl dashboard` is no address for other people. Without one, the enabled dashboard's counts.
  const addresses = known.Issuer ? known.DashboardURLs : cluster.hasLogin ? [location.origin] : [];
  const again = passwordAgain();
  act({
    title: "Single sign-on", verb: "Test and save", path: "provider", done,
    inputs: [box("fields",
      ...addresses.length ? [element("p", {}, "At the provider, create a client with this redirect URL:"),
        copyable("Redirect URL", `${addresses[0]}/oidc.html`)] : [],
      labelled("Issuer", textInput("issuer", {type: "url", required: true, value: known.Issuer}), "The address of the provider"),
      labelled("Client ID", textInput("client", {required: true, value: known.ClientID})),
      labelled("Client secret", secretInput("secret"),
        known.HasClientSecret ? "Empty keeps the stored secret" : "It is not shown again. Empty for a public client"),
      labelled("Rights of groups", area("groups", known.Groups.join("\n"), "ops=admin\nshop=deployer:shop\nstaff=viewer:*"),
        "One rule on each line"),
      moreFields(labelled("Name on the button", textInput("name", {value: known.Name})),
        labelled("Claim with the groups", textInput("claim", {value: known.GroupsClaim, placeholder: "groups"})),
        labelled("Scopes", textInput("scopes", {value: known.Scopes.join(" "), placeholder: "profile email groups"})),
        labelled("Addresses of the dashboard", textInput("addresses", {value: addresses.join(" ")})),
        labelled("Certificate of a private CA", area("authority", known.CACertificate, "-----BEGIN CERTIFICATE-----")))),
    again.element],
    cost: () => "An administrator is root on every node, and so is whoever manages that group at the provider. Passwords keep working.",
    waiting: () => "A manager is asking the provider.", outcome: answer => findings(answer, "Single sign-on is saved."),
    same: given => signOnCommand("--issuer", given.issuer || "URL", "--client-id", given.client || "ID",
      ...given.secret ? ["--client-secret-file", "-"] : known.HasClientSecret ? [] : ["--public-client"],
      ...optionWords("--group", ...linesOf(given.groups)), ...optionWords("--name", given.name),
      ...optionWords("--groups-claim", given.claim), ...optionWords("--scope", ...listedWords(given.scopes)),
      ...optionWords("--dashboard-url", ...listedWords(given.addresses)), ...optionWords("--ca-file", given.authority.trim() && "ca.pem")),
    wish: given => ({password: again.value(), change: {
      Issuer: given.issuer.trim(), ClientID: given.client.trim(), ClientSecret: given.secret.trim() || (known.HasClientSecret ? undefined : ""),
      Groups: linesOf(given.groups), Name: given.name.trim(), GroupsClaim: given.claim.trim(), Scopes: listedWords(given.scopes),
      DashboardURLs: given.addresses.trim() ? listedWords(given.addresses) : undefined, CACertificate: given.authority.trim(),
    }}),
  });
}

const removeSettings = ({Users}, done) => act({
  title: "Remove single sign-on", verb: "Remove", path: "provider/remove", isHarmful: true, done, same: () => signOnCommand("rm"),
  cost: () => Users.length ? `This removes the users ${Users.join(", ")}.` : "No user logs in through the provider.",
  outcome: () => ["Single sign-on is removed.", "good"],
});

const unblock = (name, done) => act({
  title: `Unblock ${name}`, verb: "Unblock", path: "provider/unblock", done, same: () => signOnCommand("unblock", name), wish: () => ({name}),
  cost: () => "A group with rights, or a new invitation, lets this person in again.", outcome: () => [`${name} is no longer blocked.`, "good"],
});

export function signOnPart(closed) {
  let known;
  const shown = facts(), problem = element("p", {className: "bad cost", role: "alert"});
  const blocked = table([{title: "Blocked since their removal", isLong: true, text: name => name, mood: () => "name"},
    {title: "", parts: name => [rowButton("Unblock", name, () => unblock(name, refresh))]}], "", name => name);
  const change = button("", () => changeSettings(known, refresh));
  const test = button("Test", async () => {
    if (test.ariaBusy) return;
    test.ariaBusy = "true";
    await post("provider/test", {}).then(answer => answer.json()).then(answer => say(...findings(answer)), error => say(error.message));
    test.ariaBusy = null;
  });
  const others = [test, button("Invite a person", () => inviteUser(refresh, true)), button("Remove", () => removeSettings(known, refresh))];
  const card = box("card", shown);
  for (const node of [change, ...others, card, blocked]) node.hidden = true;
  async function refresh() {
    try { known = await read("provider"); } catch (error) { return put(problem, error.message); }
    put(problem, "");
    put(change, known.Issuer ? "Change" : "Set up");
    change.hidden = false;
    for (const node of [...others, card]) node.hidden = !known.Issuer;
    shown.show([["Issuer", known.Issuer], ["Client", known.ClientID], ["Redirect URL", known.RedirectURLs.join(" ")],
      ["Groups", known.Groups.join("; ") || "none, so only invited people get in"], ["Users", known.Users.join(", ")]]);
    blocked.show(known.Blocked);
    blocked.hidden = !known.Blocked.length;
  }
  repeat(storySeconds, closed, refresh);
  const about = "People log in through your OpenID Connect provider, such as Authentik, Keycloak or Pocket ID, with the rights of their groups.";
  return [section("Single sign-on", [change, ...others], element("p", {className: "about"}, about), card, blocked, problem,
    commandLine(signOnCommand("show")))];
}
