import AgentCore
import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Testing
import WorkerNode

@Suite struct OwnHostLinesTests {
    private static let head = "127.0.0.1\tlocalhost\n"
    private let first = IPv4Address(10, 0, 0, 5)
    private let second = IPv4Address(10, 0, 1, 5)
    private let third = IPv4Address(10, 0, 2, 5)

    @Test func `A container is found by its short name, too`() {
        #expect(OwnHostLines.names(hostname: "db") == "db")
        #expect(OwnHostLines.names(hostname: "db", domainName: "shop.example") == "db.shop.example db")
        #expect(OwnHostLines.names(hostname: "db.shop") == "db.shop db")
    }

    @Test func `No generated host name is a number`() {
        #expect(OwnHostLines.hostname(ofContainer: "52881658401f77c0") == "52881658401f")
        #expect(OwnHostLines.hostname(ofContainer: "52881658401677c0") == "52881658401677c")
        var random = SeededRandom(seed: 1)
        let ids: [String] = (0..<3000).map { _ in ContainerID(using: &random).description }
        #expect(ids.allSatisfy { UInt64($0.prefix(12)) == nil })
    }

    @Test func `Connecting and disconnecting change only the container's own lines`() {
        let text = Self.head + "10.0.0.5\tdb.shop db\n10.0.9.9\tother\n"
        func changed(_ text: String, _ former: [IPv4Address], _ current: [IPv4Address]) -> String {
            OwnHostLines.changed(text, from: former, to: current, names: "new")
        }
        let both = changed(text, [first], [first, second])
        #expect(both == text + "10.0.1.5\tdb.shop db\n")
        #expect(changed(both, [first, second], [second]) == Self.head + "10.0.9.9\tother\n10.0.1.5\tdb.shop db\n")
        #expect(changed(text, [first], [third]) == Self.head + "10.0.9.9\tother\n10.0.2.5\tdb.shop db\n")
        let none = changed(text, [first], [])
        #expect(none == Self.head + "10.0.9.9\tother\n")
        #expect(changed(none, [], [first]) == none + "10.0.0.5\tnew\n")
        #expect(changed("", [], [first]) == "10.0.0.5\tnew\n")
        #expect(changed("127.0.0.1 localhost", [], [first]) == "127.0.0.1 localhost\n10.0.0.5\tnew\n")
    }

    @Test func `The hosts file is rewritten in place`() throws {
        let folder = "/tmp/own-host-lines-\(UInt64.random(in: 0 ... .max))"
        try File.createFolders(folder + "/etc")
        defer { try? File.removeTree(folder) }
        let path = folder + "/etc/hosts"
        func change(_ former: [IPv4Address], _ current: [IPv4Address]) throws {
            try OwnHostLines.change(in: folder, from: former, to: current, names: "db")
        }
        try change([], [first])
        #expect(!File.exists(path), "one that has brought its own keeps that")
        try File.replace(path, with: Array((Self.head + "10.0.0.5\tdb\n10.0.1.5\tdb\n").utf8))
        let mounted = try File.open(path, O_RDONLY)
        try change([first, second], [second])
        #expect(
            String(decoding: try mounted.readAll(maximumBytes: 1_000), as: UTF8.self) == Self.head + "10.0.1.5\tdb\n")
    }
}
