// The clicks of scenarios/cluster/test_dashboard_photos.py. Returns the generated password.
/* global all, composeText, devTools, given, press, see, type, until */
async function deployDraft() {
  await press("Show the difference");
  await see("[role=status]", "Deploying changes this:");
  await press("Deploy");
  await see("[role=status]", "Deployed:", 90);
}

await press("Deploy a stack");
await type("[name=stack]", given.stack);
await type("[name=compose]", given.compose);
await press("Generate DB_PASSWORD");
const password = all("[data-variable=DB_PASSWORD]")[0].value;
for (const [name, value] of Object.entries(given.fields)) await type(`[data-variable=${name}]`, value);
await press(".env");
if (given.dotEnv) {
  all(".CodeMirror")[0].CodeMirror.focus();
  await devTools("Input.insertText", {text: given.dotEnv});
  await until("no field for a variable of .env", () => !all("[data-variable=DB_USERNAME]").length);
}
await deployDraft();
if (!given.dotEnv) await until("the added line", () => composeText().includes("DB_PASSWORD=${DB_PASSWORD}\n"));
await press("Show the difference");
await see("[role=status]", "Deploying changes nothing.");
if (document.body.innerText.includes(password)) throw new Error("the page shows the password");
return password;
