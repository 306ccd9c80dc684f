import Foundation
import Testing

/// A Python with the `docker` module: Debian's, for which `make test-deps` installs it, or the one on the PATH.
enum DockerPy {
    static let python = ["/usr/bin/python3", "python3"].first {
        (try? Command.run([$0, "-c", "import docker"]))?.status == 0
    }
}

extension AppTests {
    /// Docker's Python library against n1's socket. It spells modes in lower case.
    @Suite(.serialized, .enabled(if: DockerPy.python != nil, "no Python with the module docker on this machine"))
    struct DockerPyTests {
        /// Runs a script with `client` and `mode` predefined. A nonzero exit fails the test.
        @discardableResult
        private func run(_ script: String, sourceLocation: SourceLocation = #_sourceLocation) throws -> String {
            let python = try #require(DockerPy.python)
            let beginning = "import docker\nclient = docker.from_env()\nmode = docker.types.ServiceMode\n"
            let result = try Command.run(
                ["timeout", "90", python, "-c", beginning + script],
                environment: ["DOCKER_HOST": "unix://\(try AppTests.lab().folder)/n1/swarm.sock"])
            try #require(result.status == 0, "\(result.errors)\(result.output)", sourceLocation: sourceLocation)
            return result.output
        }

        private func waitForTasks(_ count: Int, of service: String) throws {
            let lab = try AppTests.lab()
            try lab.waitUntil("\(service) has \(count) tasks") {
                try lab.tasks(of: service).filter(\.isRunning).count == count
            }
        }

        @Test func aServiceIsScaledAndKeepsItsReplicasOnUpdate() throws {
            try run(
                """
                client.services.create("box:1", ["sleep", "1000"], name="pyscale", init=True, mode=mode("replicated", 4))
                """)
            try waitForTasks(4, of: "pyscale")
            try run("client.services.get('pyscale').scale(6)")
            #expect(try AppTests.inspect("pyscale", "{{.Spec.Mode.Replicated.Replicas}}") == "6")
            try waitForTasks(6, of: "pyscale")
            // The library sends no mode here.
            try run(
                """
                client.services.get("pyscale").update(
                    name="pyscale", command=["sleep", "1000"], init=True, labels={"Mode": "a", "mode": "b"})
                """)
            #expect(try AppTests.inspect("pyscale", "{{.Spec.Mode.Replicated.Replicas}}") == "6")
            #expect(try AppTests.inspect("pyscale", "{{.Spec.Labels.Mode}} {{.Spec.Labels.mode}}") == "a b")
            try run("client.services.get('pyscale').remove()")
        }

        @Test func aGlobalServiceRunsOneTaskPerNode() throws {
            try run(
                "client.services.create('box:1', ['sleep', '1000'], name='pyglobal', init=True, mode=mode('global'))")
            try waitForTasks(3, of: "pyglobal")
            #expect(try run("print(client.services.get('pyglobal').attrs['Spec']['Mode'])") == "{'Global': {}}\n")
            try run("client.services.get('pyglobal').remove()")
        }
    }
}
