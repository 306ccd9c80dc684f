import ArgumentParser
import Primitives
import Testing

@testable import RootCommand

struct RemedyTests {
    /// A value for each blank, and for each word that the user fills in.
    private static let samples = [
        "<address>": "ops@example.com", "<command>": "sh", "<commit>": "4f2a91c", "<constraint>": "node.role==worker",
        "<file>": "shop.kit", "<folder>": "/srv/shop", "<host>": "shop.example.com", "<image>": "shop/web:2",
        "<label>": "zone=east", "<moment>": "1h", "<name>": "first", "<node>": "n1", "<number>": "2",
        "<role>": "worker", "<service>": "shop_web", "<stack>": "shop", "<token>": "SWMTKN-1-a", "<volume>": "n1/data",
        "BACKUP": "state.backup", "CIDR": "10.9.0.0/16", "COUNT": "200", "DURATION": "24h", "FILE": "shop.kit",
        "FINGERPRINT": "SHA256:abc", "HTTP,HTTPS": "8080,8443", "INVITATION": "SWMINV-1-a", "NAME": "first",
        "NODE": "n1", "PACKAGE": "swarm.deb", "SIZE": "512M", "STACK": "shop", "TOKEN": "SWMTKN-1-a",
        "URL": "https://hooks.example.com/a",
    ]

    /// What the user adds to the commands that messages only name.
    private static let required: [Remedy: [String]] = [.addUser: ["--admin"], .createKit: ["--to", "/backups"]]

    @Test(arguments: Remedy.allCases)
    func swarmctlTakesEachAdvisedCommand(_ remedy: Remedy) throws {
        let blanks = remedy.rawValue.split { " =".contains($0) }.filter { $0.hasPrefix("<") }
        let values = try blanks.map { try #require(Self.samples[String($0)]) }
        let advised: [String] = remedy.words(values).dropFirst().map { Self.samples[$0] ?? $0 }
        let words = advised + (Self.required[remedy] ?? [])
        let command = try Swarmctl.parseAsRoot(try Swarmctl.placed(words))
        // A group or an unknown word would be answered with help.
        #expect(words.contains(type(of: command)._commandName), "\(words) gives \(type(of: command))")
        #expect(type(of: command).configuration.subcommands.isEmpty)
    }

    @Test func blanksAreFilledInOrderOrLeftOut() {
        #expect("\(Remedy.useVolume)" == "`swarmctl volume use`")
        #expect(Remedy.useVolume("web") == "`swarmctl volume use web`")
        #expect(Remedy.startEmpty("web") == "`swarmctl volume use web --empty`")
        #expect(Remedy.scale.line("web", 0) == "swarmctl service scale web=0")
    }
}
