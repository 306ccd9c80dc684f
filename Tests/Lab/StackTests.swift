import Foundation
import Testing

extension AppTests {
    /// Compose files as stacks.
    @Suite(.serialized) struct StackTests {
        private static let file = """
            services:
              web:
                image: box:1
                command: ["sh", "-c", "cat /settings /run/secrets/key; exec sleep 1000"]
                networks: [front]
                configs: [{source: settings, target: /settings}]
                secrets: [key]
                volumes: ["kept:/kept"]
                init: true
                deploy: {replicas: 2, update_config: {parallelism: 0, monitor: 500ms}}
              side:
                image: box:1
                init: true
                command: sleep 1000
            networks:
              front: {}
            volumes:
              kept: {}
            configs:
              settings: {file: ./settings}
            secrets:
              key: {file: ./key}

            """

        private func write(_ text: String, _ name: String, in folder: String) throws {
            try text.write(toFile: "\(folder)/\(name)", atomically: true, encoding: .utf8)
        }

        private func deploy(_ file: String, _ stack: String) throws -> Command.Result {
            try AppTests.lab().exec(
                "n1", ["swarmctl", "stack", "deploy", "--resolve-image", "never", "-c", file, stack])
        }

        private func taskIDs(_ service: String) throws -> [String] {
            try AppTests.lab().tasks(of: service).filter(\.isRunning).map(\.id).sorted()
        }

        @Test func aStackRedeploysIdempotentlyRollsOnChangesAndIsRemoved() throws {
            let lab = try AppTests.lab()
            let folder = try AppTests.folder("stack")
            try write(StackTests.file, "compose.yml", in: folder)
            try write("one\n", "settings", in: folder)
            try write("secret-one\n", "key", in: folder)
            let first = try deploy("\(folder)/compose.yml", "shop")
            try #require(first.status == 0, "\(first.errors)")
            let before = (try taskIDs("shop_web"), try taskIDs("shop_side"))
            #expect(before.0.count == 2 && before.1.count == 1)

            let second = try deploy("\(folder)/compose.yml", "shop")
            #expect(second.status == 0, "\(second.errors)")
            #expect(try taskIDs("shop_web") == before.0)
            #expect(try taskIDs("shop_side") == before.1)

            try write("two\n", "settings", in: folder)
            let third = try deploy("\(folder)/compose.yml", "shop")
            try #require(third.status == 0, "\(third.errors)")
            #expect(Set(try taskIDs("shop_web")).isDisjoint(with: before.0))
            #expect(try taskIDs("shop_side") == before.1)
            try lab.waitUntil("the new config is read") { try AppTests.logs("shop_web").contains("two\nsecret-one") }

            try write("secret-two\n", "key", in: folder)
            let fourth = try deploy("\(folder)/compose.yml", "shop")
            try #require(fourth.status == 0, "\(fourth.errors)")
            try lab.waitUntil("the new secret is read") { try AppTests.logs("shop_web").contains("two\nsecret-two") }
            #expect(try taskIDs("shop_side") == before.1)

            try lab.on("n1", "stack", "rm", "shop")
            #expect(try !lab.on("n1", "stack", "ls").contains("shop"))
            for kind in ["service", "network", "config", "secret"] {
                let names = try lab.on("n1", kind, "ls", "--format", "{{.Name}}")
                #expect(!names.contains("shop_"), "\(kind): \(names)")
            }
        }

        @Test func aStackIsDiffedDeployedInOrderAndRolledBack() throws {
            let lab = try AppTests.lab()
            let folder = try AppTests.folder("revisions")
            func stack(_ verb: String, _ version: String, more: String = "") throws -> Command.Result {
                let text = """
                    services:
                      app:
                        image: box:1
                        init: true
                        command: sleep 1000
                        environment: {VERSION: \(version)}
                        depends_on: {db: {condition: service_healthy}}
                        deploy: {update_config: {monitor: 200ms}, rollback_config: {monitor: 200ms}}
                      db:
                        image: box:1
                        init: true
                        command: ["sh", "-c", "sleep 1; touch /tmp/ok; exec sleep 1000"]
                        healthcheck: {test: test -e /tmp/ok, interval: 200ms, retries: 50}
                    \(more)

                    """
                try write(text, "compose.yml", in: folder)
                return try lab.exec(
                    "n1",
                    ["swarmctl", "stack", verb, "--resolve-image", "never", "-c", "\(folder)/compose.yml", "tale"])
            }
            let first = try stack("diff", "one")
            #expect(first.status == 2 && first.output.contains("+ service tale_app\n"), "\(first)")
            #expect(first.output.contains("    1 new task finds a node: n"), "\(first)")
            let deployed = try stack("deploy", "one")
            try #require(deployed.status == 0, "\(deployed)")
            let made = deployed.output.split(separator: "\n").filter { $0.hasPrefix("Creating service") }
            #expect(made == ["Creating service tale_db", "Creating service tale_app"])
            let same = try stack("diff", "one")
            #expect(same.status == 0, "\(same)")

            let placed = "  none: {image: \"box:1\", deploy: {placement: {constraints: [node.labels.none == 1]}}}"
            let second = try stack("diff", "two", more: placed)
            #expect(second.output.contains("      scheduling constraints not satisfied on 3 nodes\n"), "\(second)")
            #expect(second.output.contains("~ service tale_app: 1 of 1 tasks are replaced\n"), "\(second)")
            try #require(try stack("deploy", "two").status == 0)
            let history = try lab.on("n1", "stack", "history", "--format", "{{.Revision}} {{.Changes}}", "tale")
            #expect(history.hasPrefix("2 tale_app: environment.VERSION one → two\n1"), "\(history)")
            try lab.on("n1", "stack", "rollback", "tale")
            let environment = "{{json .Spec.TaskTemplate.ContainerSpec.Env}} {{.UpdateStatus.State}}"
            #expect(try AppTests.inspect("tale_app", environment) == "[\"VERSION=one\"] rollback_completed")
            #expect(try stack("diff", "one").status == 0)
            try lab.on("n1", "stack", "rm", "tale")
            #expect(try lab.exec("n1", ["swarmctl", "stack", "history", "tale"]).status == 1)
        }

        /// The migration depends on the database, and the earlier version's migration has already completed.
        @Test func `A failed deployment rolls back in order, and runs no migration twice`() throws {
            let lab = try AppTests.lab()
            let folder = try AppTests.folder("order")
            func deploy(_ version: Int) throws -> Command.Result {
                let text = """
                    services:
                      db:
                        image: box:1
                        init: true
                        command: ["sh", "-c", "sleep 1; touch /tmp/ok; exec sleep 1000"]
                        environment: {V: \(version)}
                        healthcheck: {test: test -e /tmp/ok, interval: 200ms, retries: 50}
                        deploy: {update_config: {monitor: 200ms}, rollback_config: {monitor: 200ms}}
                      migrate:
                        image: box:1
                        command: ["sh", "-c", "echo run \(version); test \(version) != 2"]
                        restart: "no"
                        depends_on: {db: {condition: service_healthy}}
                      app:
                        image: box:1
                        init: true
                        command: sleep 1000
                        depends_on: {migrate: {condition: service_completed_successfully}}

                    """
                try write(text, "compose.yml", in: folder)
                let command = ["swarmctl", "stack", "deploy", "--resolve-image", "never", "--on-failure", "rollback"]
                return try lab.exec("n1", command + ["-c", "\(folder)/compose.yml", "order"])
            }
            try #require(try deploy(1).status == 0)
            let failed = try deploy(2)
            #expect(failed.status == 2, "\(failed)")
            #expect(failed.errors.contains("\nThe stack was rolled back: it is at revision 1 again."), "\(failed)")
            let again = try deploy(1)
            #expect(again.status == 0, "\(again)")
            let lines = try AppTests.logs("order_migrate").split(separator: "\n")
            #expect(lines.count { $0.hasSuffix("run 1") } == 1, "\(lines)")
            try lab.on("n1", "stack", "rm", "order")
        }

        @Test func aMalformedFileSaysWhereAndDeploysNothing() throws {
            let lab = try AppTests.lab()
            let folder = try AppTests.folder("malformed")
            let malformed = [
                ("services:\n  web:\n    image: [box:1\n", "malformed.yml:"),
                ("services:\n  web:\n    image: box:1\n    deploy:\n      replicas: many\n", "malformed.yml:5:17"),
                ("services:\n  web:\n    command: sleep 1\n", "malformed.yml:"),
            ]
            for (text, place) in malformed {
                try write(text, "malformed.yml", in: folder)
                let result = try deploy("\(folder)/malformed.yml", "malformed")
                #expect(result.status != 0, "\(text)")
                #expect(result.errors.contains(place), "\(text): \(result.errors)")
                let position = result.errors.range(of: "malformed\\.yml:[0-9]+:[0-9]+", options: .regularExpression)
                #expect(position != nil, "\(text): \(result.errors)")
            }
            #expect(try !lab.on("n1", "stack", "ls").contains("malformed"))
            #expect(try !lab.on("n1", "network", "ls").contains("malformed"))
        }

        /// Otherwise the user would notice too late that logs or data did not go where requested.
        @Test func unknownDriversAreRejectedBeforeAnythingIsCreated() throws {
            let lab = try AppTests.lab()
            let folder = try AppTests.folder("drivers")
            let web = "services:\n  web:\n    image: box:1\n    command: sleep 1000\n    init: true\n"
            let file = "\(folder)/drivers.yml"
            try write(web + "    logging: {options: {colour: a}}\n", "drivers.yml", in: folder)
            let log = try deploy(file, "drivers")
            #expect(log.status == 1 && log.errors.contains("services.web.logging.options.colour"), "\(log)")
            try write(
                web + "    volumes: [\"data:/data\"]\nvolumes:\n  data: {driver_opts: {type: nfs}}\n", "drivers.yml",
                in: folder)
            let volume = try deploy(file, "drivers")
            #expect(
                volume.status == 1 && volume.errors.contains("drivers.yml:8:10: volumes.data.driver_opts: missing"),
                "\(volume)")
            #expect(try !lab.on("n1", "network", "ls").contains("drivers"))
            for options in [["--log-driver", "splunk"], ["--mount", "src=v,dst=/v,volume-opt=type=nfs"]] {
                let create = ["swarmctl", "service", "create", "--no-resolve-image", "--name", "drivers"]
                let result = try lab.exec("n1", create + options + ["box:1", "sleep", "1000"])
                #expect(result.status == 1 && result.errors.contains("TaskTemplate."), "\(result)")
            }
            let created = try lab.exec("n1", ["swarmctl", "volume", "create", "--driver", "nfs", "drivers"])
            #expect(created.status == 1 && created.errors.contains("no volume plugin \"nfs\""), "\(created)")
        }

        @Test func anUnsupportedKeyIsReportedWithItsLine() throws {
            let lab = try AppTests.lab()
            let folder = try AppTests.folder("unknown")
            try write(
                "services:\n  web:\n    image: box:1\n    command: sleep 1000\n    init: true\n    colour: red\n",
                "unknown.yml",
                in: folder)
            let result = try deploy("\(folder)/unknown.yml", "unknown")
            #expect(result.status == 0, "\(result.errors)")
            #expect(result.errors.contains("unknown.yml:6") && result.errors.contains("colour"), "\(result.errors)")
            try lab.on("n1", "stack", "rm", "unknown")
            let strict = try lab.exec(
                "n1",
                [
                    "swarmctl", "stack", "deploy", "--strict", "--resolve-image", "never", "-c",
                    "\(folder)/unknown.yml", "strict",
                ])
            #expect(strict.status != 0)
            #expect(try !lab.on("n1", "stack", "ls").contains("strict"))
        }
    }
}
