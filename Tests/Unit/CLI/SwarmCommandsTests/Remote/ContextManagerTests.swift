import ArgumentParser
import DockerSchema
import Foundation
import Testing

@testable import CommandSupport
@testable import Operations
@testable import RootCommand
@testable import SwarmClient

@Suite struct ContextManagerTests {
    /// The file as 0.6.0 writes it.
    private func known(_ address: String) throws -> ContextManagers {
        let text = """
            {"version": 1, "address": "\(address)", "node": "a", "cluster": "one", "invited": [], "managers": [
            {"node": "a", "host": "192.0.2.1"}, {"node": "b", "host": "192.0.2.2"}, {"node": "c", "host": "fd00::3"}]}
            """
        return try JSONDecoder().decode(ContextManagers.self, from: Data(text.utf8))
    }

    @Test func aStoredLoginReplacesTheAdvertisedAddress() throws {
        let logins = ["b": try SSHDestination("ssh://root@b")]
        let found = try known("ssh://me@a:2222").alternatives { logins[$0] }
        #expect(found == ["ssh://root@b", "ssh://me@[fd00::3]:2222"])
    }

    @Test func aUserNeverTakesAnAdministratorsAccount() throws {
        let logins = ["b": try SSHDestination("ssh://root@b")]
        var known = try known("ssh://alias")
        known.user = "ada"
        let found = known.alternatives { logins[$0] }
        #expect(found == ["ssh://swarm-git@b", "ssh://swarm-git@[fd00::3]"])
    }

    @Test func aRemovedManagerAndAnInvalidAddressAreNotTried() throws {
        var known = try known("tcp://a.test:2374")
        known.keep(invited: ["tcp://a.test:2374", "tcp://192.0.2.2:2374", "tcp://c.test:443"])
        let before = known.alternatives { _ in nil }
        #expect(before == ["tcp://c.test:443", "tcp://192.0.2.2:2374", "tcp://[fd00::3]:2374"])
        var (swarm, peer) = (Docker.SwarmInfo(), Docker.Peer())
        (peer.NodeID, peer.Addr) = ("d", "root@elsewhere:2377")
        swarm.RemoteManagers = [peer]
        known.update(from: swarm)
        let after = known.alternatives { _ in nil }
        #expect(after == ["tcp://c.test:443"])
    }

    @Test(arguments: [
        "leave --force", "recover", "unlock", "init", "system prune", "volume rm data", "volume ls", "image rm web",
        "network rm back", "network create -d bridge back", "rm web", "ps", "info",
    ])
    func aCommandForANodeStaysThere(line: String) throws {
        #expect(try scope(of: line) == .node)
    }

    @Test(arguments: ["node ls", "stack rm shop", "volume ls --cluster", "volume repository ls", "status"])
    func anyManagerServesACommandForTheCluster(line: String) throws {
        #expect(try scope(of: line) == .cluster)
    }

    @Test func argumentsChooseTheScope() throws {
        #expect(try scope(of: "node rm a") == .members)
        #expect(try scope(of: "top") == .both)
        #expect(try scope(of: "exec web ls") == .container(ContainerName("web")))
        #expect(try scope(of: "cp a web:/b") == .container(ContainerName("web")))
        #expect(try scope(of: "kit password") == .cluster)
        #expect(try scope(of: "kit password shop.kit") == .node)
    }

    private func scope(of line: String) throws -> CommandScope? {
        let command = try Swarmctl.parseAsRoot(line.split(separator: " ").map(String.init))
        return (command as? any EngineCommand)?.commandScope
    }
}
