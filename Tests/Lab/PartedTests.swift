import Foundation
import Testing

/// A swarm splits in two if `restore` or `recover` is used while its other managers are healthy.
@Suite(.serialized, .lab("parted", number: 47, managers: 3, workers: 0)) struct PartedTests {
    private func lab() throws -> Lab { try #require(Lab.current) }

    @Test func managersIgnoreAClusterRestoredFromTheirBackup() throws {
        let lab = try lab()
        let file = "/tmp/swarm-test-\(UUID().uuidString).backup"
        defer { for suffix in ["", ".key"] { try? FileManager.default.removeItem(atPath: file + suffix) } }
        try lab.on("n1", "backup", "--key-file", "\(file).key", file)
        // Simulate replacing n1's disk.
        try lab.lab("kill", "n1")
        let emptied = try Command.run(["find", "\(lab.folder)/n1/lib", "-mindepth", "1", "-delete"])
        #expect(emptied.status == 0, "\(emptied)")
        try lab.lab("start", "n1")
        try lab.waitUntil("swarmd answers") { try lab.exec("n1", ["swarmctl", "info"]).status == 0 }
        let restore = [
            "swarmctl", "restore", "--key-file", "\(file).key", "--advertise-addr", lab.address(of: "n1"), file,
        ]
        let refused = try lab.exec("n1", restore)
        #expect(refused.status == 1 && refused.errors.contains("is still running at"), "\(refused)")
        try lab.lab("partition", "n1")
        let done = try lab.exec("n1", restore)
        #expect(done.status == 0, "\(done)")
        try lab.createConfig("of-one")
        try lab.leader(isOneOf: ["n2", "n3"])
        try lab.createConfig("of-two", on: "n2")
        try lab.lab("heal")
        // A starting node looks for a leader at all addresses that it knows.
        for node in ["n2", "n3", "n2"] {
            try lab.lab("kill", node)
            try lab.lab("start", node)
            try lab.waitUntilReady(node)
        }
        for (node, config) in [("n1", "of-one"), ("n2", "of-two"), ("n3", "of-two")] {
            #expect(try lab.configs(on: node) == [config], "\(node)")
        }
        // A manager that is left alone reports the other swarm and the remedy.
        try lab.lab("kill", "n3")
        try lab.waitUntil("n2 says that there is another swarm") {
            try lab.on("n2", "info").contains("keeps its own state")
        }
        try lab.on("n2", "leave", "--force")
        try lab.on("n2", "join", "--availability", "drain", try lab.on("n1", "token", "worker", "-q"))
        try lab.waitUntil("n2 is a node of the other swarm") {
            try lab.on("n1", "node", "ls", "--format", "{{.Hostname}} {{.Status}} {{.Availability}}")
                .contains("n2 Ready Drain")
        }
    }
}
