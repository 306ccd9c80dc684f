import Foundation
import Testing

extension ClientTests {
    /// Compose version 2, the plugin of the current `docker` CLI.
    @Suite(.serialized, .enabled(if: DockerPlugins.isHere, "no docker in .build/docker-clients: make test-deps"))
    struct ComposePluginTests {
        private static let file = """
            name: store
            services:
              db:
                image: box:1
                command: sh -c 'sleep 1; touch /data/ready; exec sleep 1000'
                init: true
                volumes: ["data:/data"]
                networks: {back: {ipv4_address: 10.97.0.10}}
                healthcheck: {test: test -e /data/ready, interval: 300ms, retries: 50}
              setup:
                image: box:1
                command: sh -c 'cat /run/secrets/key; nslookup db; sleep 1'
                depends_on: {db: {condition: service_healthy}}
                networks: [back]
                secrets: [key]
              web:
                image: box:1
                command: httpd -f -p 80 -h /page
                init: true
                environment: {MODE: first}
                depends_on: {setup: {condition: service_completed_successfully}}
                networks: {front: {aliases: [shop]}, back: {}}
                configs: [{source: page, target: /page/index.html}]
                ports: ["8096:80"]
              worker:
                image: box:1
                command: sh -c 'while :; do echo tick; sleep 1; done'
                stop_grace_period: 0s
                networks: [front]
              debug: {image: "box:1", profiles: [debug]}
            networks:
              front: {}
              back: {internal: true, ipam: {config: [{subnet: 10.97.0.0/24}]}}
            volumes: {data: {}}
            secrets: {key: {environment: STORE_KEY}}
            configs: {page: {content: "open until $$8\\n"}}
            """

        private static func command(_ arguments: [String]) throws -> [String] {
            [DockerPlugins.docker, "compose", "--ansi", "never", "-f", try ClientTests.lab().folder + "/store.yml"]
                + arguments
        }

        private static let environment = DockerPlugins.environment.merging(["STORE_KEY": "sesame"]) { $1 }

        /// Runs `docker compose`. An exit code other than `status` fails the test.
        @discardableResult
        private func compose(
            _ arguments: String..., status: Int32 = 0, sourceLocation: SourceLocation = #_sourceLocation
        ) throws -> String {
            let result = try ClientTests.run(try Self.command(arguments), environment: Self.environment)
            try #require(
                result.status == status, "\(arguments): exit \(result.status): \(result.errors)\(result.output)",
                sourceLocation: sourceLocation)
            return result.output
        }

        /// Runs a script that has `$compose`, `$folder`, and `await COMMAND`, which repeats a command until it succeeds.
        private func script(_ text: String) throws -> Command.Result {
            let start = """
                compose=$1 folder=$2
                await() {
                    for try in $(seq 300); do "$@" >"$folder/try" 2>&1 && return; sleep 0.1; done
                    echo "not in time: $*"; cat "$folder/try" "$folder/shown"; exit 99
                }

                """
            let words = [try Self.command([]).joined(separator: " "), try ClientTests.lab().folder]
            return try ClientTests.run(["bash", "-c", start + text, "bash"] + words, environment: Self.environment)
        }

        private func containers(_ service: String) throws -> Set<Substring> {
            Set(try compose("ps", "-aq", service).split(separator: "\n"))
        }

        @Test func aProjectIsStartedScaledUpdatedAndRemoved() throws {
            let lab = try ClientTests.lab()
            _ = try ClientTests.write(Self.file, to: "store.yml")
            try compose("up", "-d", "--wait")
            #expect(
                try lab.exec("outside", ["curl", "-sS", "-m", "2", "http://\(lab.address(of: "n1")):8096/"]).output
                    == "open until $8\n")
            let setup = try compose("logs", "--no-log-prefix", "setup")
            #expect(setup.contains("sesame") && setup.contains("10.97.0.10"), "\(setup)")
            let states = try compose("ps", "-a", "--format", "{{.Service}} {{.State}} {{.Health}} {{.ExitCode}}")
            #expect(
                Set(states.split(separator: "\n"))
                    == ["db running healthy 0", "setup exited  0", "web running  0", "worker running  0"])
            #expect(try compose("exec", "-T", "worker", "nslookup", "shop").contains("Address: "))
            // They have no network in common.
            try compose("exec", "-T", "worker", "nslookup", "db", status: 1)

            let (db, web) = try (containers("db"), containers("web"))
            try compose("up", "-d", "--scale", "worker=3")
            #expect(try containers("worker").count == 3 && containers("web") == web)
            _ = try ClientTests.write(Self.file.replacingOccurrences(of: "first", with: "second"), to: "store.yml")
            try compose("up", "-d")
            #expect(try containers("db") == db && containers("web").isDisjoint(with: web))
            #expect(try compose("exec", "-T", "web", "sh", "-c", "echo $MODE") == "second\n")

            try compose("down", "-v", "-t", "1", "--remove-orphans")
            #expect(try ClientTests.leftovers() == "")
        }

        private static let small = """
            name: store
            services:
              web:
                image: box:1
                build: .
                command: sh -c 'mkdir /page; echo serves; while :; do sleep 0.1; done'
                ports: ["8097-8098:80"]
                stop_grace_period: 0s
                develop: {watch: [{action: sync, path: ./pages, target: /page}]}
            """

        @Test func foregroundUpAndLifecycleCommandsWork() throws {
            _ = try ClientTests.write(Self.small, to: "store.yml")
            // A user at a terminal types Ctrl-C.
            let up = try script(
                """
                : > "$folder/shown"
                (await grep -q 'web-1.*serves' "$folder/shown"; printf '\\003') | script -qefc "$compose up" "$folder/shown"
                """)
            #expect(up.status == 130 && up.output.contains("Gracefully stopping..."), "\(up)")
            #expect(try compose("ps", "-a", "--format", "{{.State}} {{.ExitCode}}") == "exited 137\n")
            try compose("start", "web")
            #expect(try compose("port", "web", "80").hasPrefix("0.0.0.0:809"))
            #expect(try compose("top", "web").contains("echo serves"))
            #expect(try compose("run", "--rm", "-T", "web", "sh", "-c", "echo once; exit 3", status: 3) == "once\n")
            #expect(try compose("images", "--format", "json").contains(#""Repository":"box","Tag":"1""#))
            try compose("restart", "web")
            let format = "{{.Action}} {{.Actor.Attributes.signal}}"
            let events = try ContainerClient.swarmctl(
                "events", "--since", "5m", "--until", "0s", "--filter", "container=store-web-1", "--format", format)
            #expect(events.contains("kill 15\nkill 9\ndie "), "\(events)")
            try compose("down")
            #expect(try ClientTests.leftovers() == "")
        }

        /// Compose stops reading when it learns that the container has exited.
        @Test func upShowsAllOutputOfAShortLivedContainer() throws {
            _ = try ClientTests.write(
                "name: store\nservices: {web: {image: \"box:1\", command: seq 30000}}", to: "store.yml")
            // Compose clears the terminal's line before each line of output.
            let shown = try compose("up", "--no-log-prefix").replacingOccurrences(of: "\u{1B}[2K", with: "")
            let lines = Set(shown.split(separator: "\n").map(String.init))
            #expect((1...30_000).count { !lines.contains("\($0)") } == 0)
            try compose("down")
        }

        /// `compose watch` copies changed local files into the container, and removes deleted ones from it.
        @Test func filesAreSynchronized() throws {
            _ = try ClientTests.write(Self.small, to: "store.yml")
            let watch = try script(
                """
                mkdir -p "$folder/pages"
                $compose up -d || exit 98
                # It notes its process there, and takes that for itself in the next test's namespace.
                HOME=$folder $compose watch --no-up >"$folder/shown" 2>&1 & watch=$!
                await grep -q 'Watch enabled' "$folder/shown"
                echo new > "$folder/pages/a"
                await $compose exec -T web grep -q new /page/a
                rm "$folder/pages/a"
                await $compose exec -T web test ! -e /page/a
                kill $watch; wait $watch; cat "$folder/shown"
                """)
            #expect(watch.output.contains("Syncing") && !watch.output.contains("Error response"), "\(watch)")
            try compose("down")
        }
    }
}
