import Foundation
import Testing

extension ClientTests {
    /// `swarmctl dashboard` in Debian's Chromium, headless.
    @Suite(.serialized, .enabled(if: isHere("chromium"), "no Chromium on this machine: make client-deps"))
    struct DashboardTests {
        /// JavaScript helpers that click and type like a user, and wait until the page shows the result.
        private static let tools = #"""
            window.confirm = () => true;
            const pause = milliseconds => new Promise(go => setTimeout(go, milliseconds));
            const until = async (what, look) => {
              for (const end = Date.now() + 30000; Date.now() < end; await pause(50)) {
                const found = look();
                if (found) return found;
              }
              throw new Error(`not seen: ${what}\n${document.body.innerText}`);
            };
            const text = id => document.getElementById(id).innerText;
            const buttons = () => [...document.querySelectorAll("button")];
            const press = async name =>
              (await until(name, () => buttons().find(item => item.innerText === name && !item.disabled))).click();
            const type = (form, field, value) => { document.getElementById(form)[field].value = value; };
            const isBroken = node => {
              const range = document.createRange();
              range.selectNodeContents(node);
              return new Set([...range.getClientRects()].map(line => Math.round(line.top))).size > 1;
            };
            const mustBeWhole = nodes => {
              const broken = nodes.filter(isBroken).map(node => node.innerText);
              if (!nodes.length || broken.length) throw new Error(`${nodes.length} texts, of them in several lines: ${broken}`);
            };


            """#

        @Test func aServiceIsScaledUpdatedAndRolledBackInABrowser() throws {
            let lab = try ClientTests.lab()
            let swarmctl = ContainerClient.swarmctl
            try swarmctl(
                "service", "create", "--no-resolve-image", "--name", "shown", "--stop-signal", "KILL", "box:1", "sh",
                "-c", "echo '<i id=markup>serves</i>'; sleep 1000")
            let seen = try inBrowser(
                #"""
                await until("the cluster", () => text("summary").includes("Nodes up: 1 of 1; services: 1"));
                await press("shown");
                await until("the log", () => text("log").includes("<i id=markup>serves</i>"));
                if (document.getElementById("markup")) throw new Error("text of a log is a part of the page");
                type("scale", "replicas", "2");
                await press("Scale");
                await until("two tasks", () => text("services").includes("2/2"));
                type("image", "image", "127.0.0.1:1/missing:1");
                await press("Update");
                await until("what is waited for", () => text("notice").includes("for its digest"));
                await until("a failed update", () => text("service-state").includes("paused") && text("problems"));
                const problems = text("problems");
                mustBeWhole([...document.querySelectorAll("#tasks td[data-title=Image]")]);
                await press("Roll back");
                await until("the old image", () =>
                  text("service-state").includes("rollback completed") && text("services").includes("2/2"));
                await press("Drain");
                await until("an empty node", () => text("nodes").includes("Activate") && text("services").includes("0/2"));
                await press("Activate");
                await until("tasks on it", () => text("nodes").includes("Drain") && text("services").includes("2/2"));
                return problems;
                """#, width: 1280)
            #expect(seen.output.contains("cannot pull 127.0.0.1:1/missing:1"), "\(seen.output)\(seen.errors)")
            try swarmctl("service", "rm", "shown")
            // Other tests count containers.
            try lab.waitUntil("its containers are gone") { try ClientTests.leftovers() == "" }
        }

        /// Also checks that a hidden page releases its connections, and misses no log lines.
        @Test func loginAndLogsWorkOnAPhoneScreen() throws {
            let lab = try ClientTests.lab()
            let swarmctl = ContainerClient.swarmctl
            // The maximum name length.
            let name = "counted" + String(repeating: "x", count: 56)
            try swarmctl(
                "service", "create", "--no-resolve-image", "--name", name, "--stop-signal", "KILL", "--publish",
                "8080:80", "--publish", "8082:81", "--publish", "8084:82", "box:1", "sh", "-c",
                #"i=0; while :; do i=$((i + 1)); printf "line $i\nsame\nsame\n"; sleep 0.1; done"#)
            let password = try ClientTests.write("correct horse battery\n", to: "dashboard.password")
            chmod(password, 0o600)
            let seen = try inBrowser(
                #"""
                const logIn = async password => { type("login", "password", password); await press("Log in"); };
                await until("the login", () => !document.getElementById("login").hidden);
                await logIn("wrong");
                await until("a refusal", () => text("login-problem") === "wrong password");
                await logIn("correct horse battery");
                await press("counted" + "x".repeat(56));
                await until("the log", () => text("log").includes("line "));
                if (!text("services").includes("*:8080->80/tcp\n*:8082->81/tcp\n")) throw new Error(text("services"));
                const wide = document.documentElement.scrollWidth;
                if (wide > 390) throw new Error(`as wide as ${wide} pixels`);
                say("something went wrong ".repeat(10));
                mustBeWhole(["Scale", "Update", "Roll back", "Close", "Dismiss"].map(name =>
                  buttons().find(item => item.textContent === name)));
                await press("Dismiss");
                const hide = isHidden => {
                  Object.defineProperty(document, "hidden", {value: isHidden, configurable: true});
                  document.dispatchEvent(new Event("visibilitychange"));
                };
                hide(true);
                await pause(200);
                const former = text("log");
                await pause(1000);
                if (text("log") !== former) throw new Error("the log goes on where nobody sees it");
                hide(false);
                await until("what was missed", () => text("log").length > former.length + 100);
                const all = [...text("log").matchAll(/\| (line \d+|same)/g)].map(match => match[1]);
                const lines = all.slice(all.findIndex(line => line !== "same")), first = Number(lines[0].slice(5));
                const wanted = index => index % 3 ? "same" : `line ${first + index / 3}`;
                const wrong = lines.findIndex((line, index) => line !== wanted(index));
                if (wrong >= 0) throw new Error(`${lines[wrong]} in place of ${wanted(wrong)}`);
                return "all is there";
                """#, width: 390, "--password-file", password)
            #expect(seen.output.contains("all is there"), "\(seen.output)\(seen.errors)")
            try swarmctl("service", "rm", name)
            try lab.waitUntil("its containers are gone") { try ClientTests.leftovers() == "" }
        }

        /// This also holds if a response takes longer than the page's interval between requests.
        @Test func thePageCoalescesRefreshesDuringAnEventBurst() throws {
            let seen = try inBrowser(
                #"""
                await until("the cluster", () => text("summary").includes("Nodes up"));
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
                """#)
            #expect(seen.output.contains("it waits"), "\(seen.output)\(seen.errors)")
        }

        /// For example when the daemon is stopped or a tunnel hangs.
        @Test func thePageMarksItsDataAsStaleAfterATimeout() throws {
            let seen = try inBrowser(
                #"""
                const isOld = () => document.getElementById("cluster").classList.contains("old");
                await until("the cluster", () => text("summary").startsWith("Nodes up"));
                const {fetch} = window;
                window.fetch = (path, options) => path !== "cluster" ? fetch(path, options)
                  : new Promise((_, fail) => options.signal.addEventListener("abort", () => fail(options.signal.reason)));
                await until("a hint", () => /^Old data, from .*: No answer within 10 s/.test(text("summary")) && isOld());
                window.fetch = fetch;
                await until("new data", () => text("summary").startsWith("Nodes up") && !isOld());
                return "it is up to date";
                """#)
            #expect(seen.output.contains("it is up to date"), "\(seen.output)\(seen.errors)")
        }

        /// Starts `swarmctl dashboard`, and runs a script on its page.
        private func inBrowser(
            _ script: String, width: Int? = nil, _ options: String...
        ) throws -> Command.Result {
            let lab = try ClientTests.lab()
            // Empty it now: the last dashboard's link would pass for the new one's.
            let output = try ClientTests.write("", to: "dashboard.txt")
            let dashboard = try lab.start(
                "n1", ["\(Lab.programs)/swarmctl", "dashboard"] + options, output: output)
            defer { try? lab.stop(dashboard, on: "n1") }
            func link() throws -> String {
                try String(contentsOfFile: output, encoding: .utf8).trimmingCharacters(in: .whitespacesAndNewlines)
            }
            try lab.waitUntil("the link is printed") { try link().hasPrefix("http://") }
            let file = try ClientTests.write(Self.tools + script, to: "person.js")
            let browser = FileManager.default.currentDirectoryPath + "/Tests/scripts/browser.py"
            return try lab.exec(
                "n1",
                [
                    "sh", "-c", "file=$1; shift; \"$@\" < \"$file\"", "sh", file, browser, lab.folder + "/chromium",
                    link(),
                ]
                    + (width.map { ["\($0)"] } ?? []))
        }
    }
}
