import ArgumentParser
import Compose
import Primitives
import Testing

@testable import RootCommand

struct RemedyTests {
    /// A value for each blank, and for each word that the user fills in.
    private static let samples = [
        "<address>": "ops@example.com", "<command>": "sh", "<commit>": "4f2a91c", "<constraint>": "node.role==worker",
        "<file>": "Ann's shop.kit", "<folder>": "/srv/my shop", "<host>": "shop.example.com", "<image>": "shop/web:2",
        "<label>": "zone=east", "<moment>": "yesterday", "<name>": "first", "<node>": "n1", "<number>": "2",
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
        let pasted = try #require(ShellWords.split(remedy.words(values).shellLine))
        #expect(pasted == remedy.words(values))
        let advised: [String] = pasted.dropFirst().map { Self.samples[$0] ?? $0 }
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

    @Test func onlyValuesThatAShellWouldChangeAreQuoted() {
        #expect(Remedy.restoreVolume("n1//srv/my app") == "`swarmctl volume restore 'n1//srv/my app'`")
        #expect(Remedy.createKit.line("Ann's") == #"swarmctl kit create 'Ann'\''s'"#)
        for word in ["NAME", "a=b", "web@sha256:0a", "node.labels.x==y", "node.id!=a", "HTTP,HTTPS"] {
            #expect(word.shellWord == word)
        }
        for word in ["", "a!b", "$HOME", "shop*", "a;b", "~"] { #expect(word.shellWord == "'\(word)'") }
    }
}
