// The clicks of scenarios/cluster/test_dashboard_cluster.py, which names one of the stories. It follows user.js.
/* global all, composeText, confirmWith, enter, given, logIn, mustFit, pause, press, see, text, type, until */
const {say} = await import("./elements.js");
const {lookSoon} = await import("./page.js");
const stories = {
  async service() {
    await see("#summary", "Nodes up: 1 of 1; services: 1");
    await see(".picture .task", "shown.1");
    await press("Services");
    await press("shown");
    await see(".log", "<i id=markup>serves</i>");
    if (document.getElementById("markup")) throw new Error("text of a log is a part of the page");
    await press("Scale");
    await type("[name=replicas]", "2");
    await confirmWith("Scale", "swarmctl service scale shown=2");
    await until("two tasks", () => all("td.good").length === 2);
    await press("Update");
    await type("[name=image]", "127.0.0.1:1/missing:1");
    await confirmWith("Update", "swarmctl service update --image 127.0.0.1:1/missing:1 shown");
    await see(".troubles", "cannot pull");
    await see(".facts", "paused");
    const problems = text(".troubles");
    await press("Roll back");
    await confirmWith("Roll back", "swarmctl service rollback shown");
    await see(".facts", "rollback completed");
    await press("Nodes");
    await press("Drain n1");
    await see(".cost", "These tasks stop here: shown.1, shown.2.");
    await confirmWith("Drain", "swarmctl node drain n1");
    await press("Cluster");
    await see(".homeless", "shown.2");
    await press("Nodes");
    await press("Activate n1");
    await confirmWith("Activate", "swarmctl node activate n1");
    await press("Services");
    await see("table", "2/2");
    return problems;
  },

  async phone() {
    await logIn("ada", "wrong");
    await see("#login-problem", "wrong name or password");
    mustFit(390);
    await logIn("ada", given.password);
    await see(".picture", "n1");
    mustFit(390);
    await press("Services");
    await see("table", "*:8080->80/tcp\n*:8082->81/tcp\n");
    mustFit(390);
    await press("counted" + "x".repeat(56));
    await see(".log", "line ");
    say("something went wrong ".repeat(10));
    mustFit(390);
    await press("Dismiss");
    const hide = isHidden => {
      Object.defineProperty(document, "hidden", {value: isHidden, configurable: true});
      document.dispatchEvent(new Event("visibilitychange"));
    };
    hide(true);
    await pause(200);
    const former = text(".log");
    await pause(1000);
    if (text(".log") !== former) throw new Error("the log goes on where nobody sees it");
    hide(false);
    await until("what was missed", () => text(".log").length > former.length + 100);
    const shown = all(".log .line > :last-child").map(node => node.innerText);
    const lines = shown.slice(shown.findIndex(line => line !== "same")), first = Number(lines[0].slice(5));
    const wanted = index => index % 3 ? "same" : `line ${first + index / 3}`;
    const wrong = lines.findIndex((line, index) => line !== wanted(index));
    if (wrong >= 0) throw new Error(`${lines[wrong]} in place of ${wanted(wrong)}`);
    await type("[type=search]", "LINE 1");
    await until("only matches", () => all(".log mark").length && !text(".log").includes("same"));
    await see(".command", "--follow '--grep=LINE 1' counted");
    return "all is there";
  },

  async stack() {
    await press("Secrets");
    await press("New secret");
    await type("[name=name]", "word");
    await type("[name=content]", "sesame");
    await confirmWith("Create", "swarmctl secret create word FILE");
    await press("Cluster");
    await press("Deploy a stack");
    await type("[name=stack]", "edited");
    await type("[name=compose]", "services: {a: {image: x, env_file: /etc/passwd}}");
    await press("Show the difference");
    await see(".editor .bad", "compose.yml:1:");
    await type("[name=compose]", `{secrets: {word: {external: true}}, services: {app:
      {image: "edited/box:1", command: [sleep, "1000"], stop_signal: KILL, secrets: [word]}}}`);
    await press("Show the difference");
    await see(".output", "+ service edited_app");
    await press("Deploy");
    await press("edited");
    await press("Edit");
    const source = await until("the text", composeText);
    await press("Show the difference");
    await see(".editor", "Deploying changes nothing.");
    await type("[name=compose]", source.replace("1000", "2000"));
    if (!all(".editor .primary")[0].disabled) throw new Error("an unseen change can be deployed");
    await press("Show the difference");
    await see(".output", "2000");
    await press("Deploy");
    await see(".editor", "Deployed");
    await press("Secrets");
    await press("edited_app");
    await press("Shell in edited_app.1");
    await until("the terminal", () => document.activeElement.matches(".screen textarea"));
    await enter("exit $(wc -c </run/secrets/word)");
    await see("[role=status]", "The shell has exited with code 6.");
    return "it was entered";
  },

  async burst() {
    await until("the cluster", () => text("#summary").includes("Nodes up"));
    const {fetch, setTimeout: start} = window;
    let timers = 0;
    window.setTimeout = (...call) => { timers += 1; return start(...call); };
    window.fetch = async (path, options) => {
      if (path === "cluster") await new Promise(go => start(go, 3000));
      return fetch(path, options);
    };
    for (let event = 0; event < 50; event += 1) { lookSoon(); await pause(100); }
    // Each event and each pause has one.
    if (timers > 150) throw new Error(`${timers} timers`);
    return "it waits";
  },

  async stale() {
    const isOld = () => document.getElementById("view").classList.contains("old");
    await until("the cluster", () => text("#summary").startsWith("Nodes up"));
    const {fetch} = window;
    window.fetch = (path, options) => path !== "cluster" ? fetch(path, options)
      : new Promise((_, fail) => options.signal.addEventListener("abort", () => fail(options.signal.reason)));
    await until("a hint", () => /^Old data, from .*: No answer within 10 s/.test(text("#summary")) && isOld());
    window.fetch = fetch;
    await until("new data", () => text("#summary").startsWith("Nodes up") && !isOld());
    return "it is up to date";
  },
};

return stories[given.story]();
