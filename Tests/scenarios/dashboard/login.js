// The clicks of LoginPages in scenarios/cluster/test_dashboard_enabled.py, which names one of the stories.
/* global all, given, logIn, press, see, shootSizes, type, until */
const {post, read} = await import("./requests.js");
const stories = {
  async welcome() {
    await until("the name", () => all("#welcome [name=user]")[0].value === "ada");
    for (const [password, again, problem] of [[given.password, "other", "differ"], ["short", "short", "15"]]) {
      await type("#welcome [name=password]", password);
      await type("#welcome [name=again]", again);
      await press("Set the password");
      await see("#welcome-problem", problem);
    }
    await shootSizes(`${given.pictures}/welcome`);
    for (const name of ["password", "again"]) await type(`#welcome [name=${name}]`, given.password);
    await press("Set the password");
    await see("#caller", "ada");
    if (location.href.includes("welcome")) throw new Error("the link stays in the address bar");
    await post("people/account", {Password: given.password, FactorKey: given.key, Code: given.code});
  },
  spent: () => see("#summary a", "Log in"),
  async login() {
    all("[name=stays]")[0].click();
    await logIn("ada", given.password);
    await until("the field for the code", () => document.activeElement.name === "code");
    await type("#login [name=code]", "12345");
    await press("Log in");
    await see("#login-problem", "code");
    await shootSizes(`${given.pictures}/code`);
    await type("#login [name=code]", given.code);
    await press("Log in");
    await press("Account");
    await see("#caller", "ada");
    await shootSizes(`${given.pictures}/logged-in`);
    const own = (await read("people/sessions")).find(session => session.IsCurrent);
    if (Date.parse(own.ExpiresAt) - Date.parse(own.BeganAt) !== 30 * 86400e3) throw new Error(`it ends at ${own.ExpiresAt}`);
  },
};

return stories[given.story]();
