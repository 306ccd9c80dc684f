import Foundation
import Testing

extension ClientTests {
    /// Debian's `docker-compose`, which is version 1 and written in Python.
    @Suite(.serialized, .enabled(if: isHere("docker-compose"), "no docker-compose on this machine: make client-deps"))
    struct ComposeTests {
        private static let file = """
            version: "2.4"
            services:
              db:
                image: box:1
                command: sh -c 'sleep 1; touch /data/ready; exec sleep 1000'
                init: true
                volumes: ["data:/data"]
                networks: [back]
                healthcheck: {test: ["CMD", "test", "-e", "/data/ready"], interval: 300ms, timeout: 5s, retries: 50}
              api:
                image: box:1
                command: sh -c 'echo api starts; echo $$GREETING > /tmp/index.html; exec httpd -f -p 80 -h /tmp'
                init: true
                environment: {GREETING: "good morning"}
                depends_on: {db: {condition: service_healthy}}
                networks: {front: {aliases: [backend]}, back: {}}
              web:
                image: box:1
                command: sh -c 'until wget -qO /tmp/index.html http://backend/; do sleep 0.2; done; exec httpd -f -p 80 -h /tmp'
                init: true
                depends_on: [api]
                networks: [front]
                ports: ["8090:80"]
                restart: always
              worker:
                image: box:1
                command: sh -c 'while :; do echo tick; sleep 1; done'
                stop_grace_period: 0s
                networks: [back]
            networks: {front: {}, back: {}}
            volumes: {data: {}}
            """

        private static func command(_ arguments: [String]) throws -> [String] {
            let file = try ClientTests.lab().folder + "/compose.yml"
            return ["docker-compose", "--ansi", "never", "-p", "shop", "-f", file] + arguments
        }

        /// Runs `docker-compose`. An exit code other than `status` fails the test.
        @discardableResult
        private func compose(
            _ arguments: String..., status: Int32 = 0, sourceLocation: SourceLocation = #_sourceLocation
        ) throws -> String {
            let result = try ClientTests.run(
                try Self.command(arguments),
                // Otherwise Compose calls the `docker` CLI to run programs in containers.
                environment: ["COMPOSE_INTERACTIVE_NO_CLI": "1"])
            try #require(
                result.status == status, "\(arguments): exit \(result.status): \(result.errors)\(result.output)",
                sourceLocation: sourceLocation)
            return result.output
        }

        /// Runs a command in the foreground, and sends SIGINT once its output contains `word`.
        private func interrupt(_ arguments: String..., after word: String) throws -> Command.Result {
            let output = try ClientTests.lab().folder + "/foreground"
            let script = """
                out=$1 word=$2; shift 2; : > "$out"
                "$@" > "$out" 2>&1 &
                until grep -q "$word" "$out"; do kill -0 $! || break; sleep 0.1; done
                kill -INT $!; wait $!; status=$?; cat "$out"; exit $status
                """
            return try ClientTests.run(["sh", "-c", script, "sh", output, word] + Self.command(arguments))
        }

        private func containers(_ service: String) throws -> Set<Substring> {
            Set(try compose("ps", "-q", service).split(separator: "\n"))
        }

        @Test func aProjectIsStartedScaledUpdatedAndRemoved() throws {
            let lab = try ClientTests.lab()
            _ = try ClientTests.write(Self.file, to: "compose.yml")
            try compose("up", "-d")
            #expect(try compose("ps", "db").contains("Up (healthy)"))
            let page = ["curl", "-sS", "-m", "2", "http://\(lab.address(of: "n1")):8090/"]
            try lab.waitUntil("web has api's page") { try lab.exec("outside", page).output == "good morning\n" }
            #expect(try compose("logs", "--no-color", "api").contains("api_1     | api starts\n"))
            #expect(
                try compose("exec", "-T", "api", "sh", "-c", "nslookup db; exit 4", status: 4).contains("Name:\tdb"))
            // They have no network in common.
            try compose("exec", "-T", "worker", "nslookup", "web", status: 1)

            let (db, api) = try (containers("db"), containers("api"))
            try compose("up", "-d", "--scale", "worker=3")
            #expect(try containers("worker").count == 3)
            #expect(try containers("api") == api)
            _ = try ClientTests.write(
                Self.file.replacingOccurrences(of: "good morning", with: "good night"), to: "compose.yml")
            try compose("up", "-d")
            #expect(try containers("db") == db && containers("api").isDisjoint(with: api))
            #expect(try compose("exec", "-T", "api", "cat", "/tmp/index.html") == "good night\n")

            try compose("down", "-v", "-t", "1")
            #expect(try ClientTests.leftovers() == "")
        }

        @Test func aMissingImageIsPulledOrBuilt() throws {
            _ = try ClientTests.write("FROM box:1\nCMD [\"sleep\", \"1000\"]\n", to: "Dockerfile")
            _ = try ClientTests.write(
                """
                services:
                  pulled: {image: "127.0.0.1:1/none:1"}
                  built: {build: .}
                """, to: "compose.yml")
            let pull = try ClientTests.run(Self.command(["up", "-d", "pulled"]))
            #expect(pull.status == 1 && pull.errors.contains("cannot pull 127.0.0.1:1/none:1"), "\(pull)")
            let build = try ClientTests.run(
                Self.command(["up", "-d", "built"]), environment: ["COMPOSE_DOCKER_CLI_BUILD": "0"])
            #expect(build.status == 0, "\(build)")
            try compose("down", "-t", "1")
        }

        private static let small = """
            version: "2.4"
            services:
              web:
                image: box:1
                command: sh -c 'trap "echo ends; exit 0" TERM; echo serves; while :; do sleep 0.1; done'
                ports: ["8094:80"]
            """

        @Test func foregroundUpAndLifecycleCommandsWork() throws {
            _ = try ClientTests.write(Self.small, to: "compose.yml")
            let up = try interrupt("up", after: "web_1  | serves")
            #expect(up.status == 0 && up.output.contains("Gracefully stopping..."), "\(up)")
            #expect(try compose("ps", "web").contains("Exit 0"))
            try compose("start", "web")
            #expect(try compose("port", "web", "80") == "0.0.0.0:8094\n")
            #expect(try compose("top", "web").contains("echo serves"))
            // Compose attaches only after the container has started.
            let once = try compose("run", "--rm", "-T", "web", "sh", "-c", "sleep 2; echo once; exit 3", status: 3)
            #expect(once.hasPrefix("once\n"))
            try compose("restart", "-t", "5", "web")
            try compose("kill", "web")
            #expect(try compose("ps", "web").contains("Exit 137"))
            try compose("rm", "-f", "web")
            let format = "{{.Actor.Attributes.exitCode}}"
            let ends = try ContainerClient.swarmctl(
                "events", "--since", "5m", "--until", "0s", "--filter", "label=com.docker.compose.project=shop",
                "--filter", "label=com.docker.compose.oneoff=False", "--filter", "event=die", "--format", format)
            #expect(ends.hasSuffix("0\n0\n137"), "\(ends)")
            try compose("down")
            #expect(try ClientTests.leftovers() == "")
        }
    }
}
