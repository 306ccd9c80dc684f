// The clicks of scenarios/apps/test_upkeep.py.
/* global all, confirmWith, given, press, see, shootSizes, text, type, until */
const {read} = await import("./requests.js");
const {stack} = given, shoot = name => shootSizes(`${given.pictures}/upkeep-${name}`);
const noticed = async wanted => { await see("#notice", wanted, 120); await press("Dismiss"); };

await press("Stacks");
await press(stack);
await until("the link of the port", () => all(".sites a").some(node => node.href === given.site));
await shoot("stack");
await press("Restart");
await see(".cost", `with the same images: ${stack}_web.`);
await confirmWith("Restart", `swarmctl stack restart ${stack}`);
await noticed(`Stack ${stack} is restarted.`);
await press("Update images");
await noticed(stack);

await press("Settings");
await press("Users");
await press("Invite a user");
await type("[name=name]", "ann");
await type("[name=stacks]", `${stack}*`);
await see(".steps", "--port");
await see(".steps", `${stack}_web`);
const allowing = all("[name=allows]")[0];
if (allowing.checked) throw new Error("a bind that amounts to root is allowed unasked");
allowing.click();
await see(".command", `service restart ${stack}_web`);
await shoot("invitation");
await press("Invite");
await press("Done");
await noticed(`ann can now use ${stack}.`);
if ((await read(`roles/steps?deploy=${stack}`)).length) throw new Error("the stack still needs a step");
await press("Change the role of ann");
await type("[name=role]", "view");
await type("[name=stacks]", stack);
await confirmWith("Change", `--view-add ${stack}`);
await see("table", `views ${stack}`);
await shoot("users");

await press("Networks");
await press("New network");
await type("[name=name]", "shared");
all("[name=isInternal]")[0].click();
await confirmWith("Create", "swarmctl network create --internal shared");
await see("table", "shared");

await press("Stacks");
await press(stack);
await press("Remove");
await see(".choice", `n2/${stack}_data`);
const boxes = all(".choice input");
if (boxes.length !== 2 || boxes.some(node => node.checked)) throw new Error(`wrong volumes are offered: ${text(".choice")}`);
boxes.find(node => node.name.endsWith("_cache")).click();
await shoot("removal");
await confirmWith("Remove", `swarmctl volume rm n2/${stack}_cache`);
await see("[aria-label='Removed stacks']", stack);
await shoot("removed");
await press(`Delete the files of ${stack}`);
await confirmWith("Delete", `swarmctl stack files --rm ${stack}`);
await until("no removed stack", () => all("[aria-label='Removed stacks']")[0].hidden);

await press("Volumes");
await press(`Delete ${stack}_data`);
await confirmWith("Delete", `swarmctl volume rm n2/${stack}_data`);
return "done";
