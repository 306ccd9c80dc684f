import Foundation
import Testing

@testable import NodeNetwork

private func exists(_ path: String) -> Bool { FileManager.default.fileExists(atPath: path) }

private let isPossible =
    geteuid() == 0 && exists("/usr/bin/unshare") && exists("/dev/net/tun")
    && (exists("/usr/sbin/ip") || exists("/sbin/ip") || exists("/usr/bin/ip"))

/// Two nodes and their containers in network namespaces, inside one `unshare` whose exit removes everything.
@Suite(.serialized, .enabled(if: isPossible, "needs root, unshare, ip and /dev/net/tun"))
struct PairTests {
    private func run(_ mode: String, environment: [String: String]) throws -> [String] {
        let program = try #require(Bundle.main.executableURL).deletingLastPathComponent()
            .appendingPathComponent("overlay-bench").path
        let script = try #require(Bundle.module.path(forResource: "pair", ofType: "sh"))
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/unshare")
        process.arguments = [
            "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "/bin/sh", script, program, mode,
        ]
        process.environment = ProcessInfo.processInfo.environment.merging(environment) { $1 }
        let output = Pipe()
        process.standardOutput = output
        process.standardError = output
        try process.run()
        let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        #expect(process.terminationStatus == 0, "\(text)")
        return text.split(separator: "\n").map(String.init)
    }

    @Test(arguments: [("auto", 1), ("chacha", 1), ("auto", 2)])
    func containersCommunicateAndTheUnderlayCarriesNoPlaintext(cipher: String, threads: Int) throws {
        let environment = [
            "SECONDS_EACH": "1", "CIPHER": cipher, "THREADS_A": "\(threads)", "THREADS_B": "\(threads)",
        ]
        let lines = try run("check", environment: environment)
        let text = lines.joined(separator: "\n")
        #expect(lines.filter { $0.hasPrefix("ping 20 of 20") }.count == 2, "\(text)")
        #expect(lines.contains { $0.hasPrefix("markersink: received 6400 bytes") }, "\(text)")
        #expect(lines.contains { $0.hasPrefix("tcp: received") }, "\(text)")
        #expect(lines.contains { $0.hasPrefix("udp: received 8768000 bytes") && $0.hasSuffix("wrong 0") }, "\(text)")
        let outside = try #require(lines.first { $0.hasPrefix("underlay_capture:") }, "\(text)")
        #expect(outside.hasSuffix("matches 0"), "\(text)")
        #expect(!outside.contains("captured 0 "), "\(text)")
        let inside = try #require(lines.first { $0.hasPrefix("inside_capture:") }, "\(text)")
        #expect(!inside.hasSuffix("matches 0"), "the control must hold the marker: \(text)")
    }

    /// Each flow uses one queue of the TAP. A node with one thread receives all flows on one track.
    @Test(arguments: [2, 1]) func flowsAreSpreadOverTheThreadsThatBothNodesHave(threads: Int) throws {
        let lines = try run("flows", environment: ["SECONDS_EACH": "1", "THREADS_A": "2", "THREADS_B": "\(threads)"])
        let text = lines.joined(separator: "\n")
        #expect(lines.contains { $0.hasPrefix("ping 3 of 3") }, "\(text)")
        #expect(lines.contains { $0.hasPrefix("tcp: received") && !$0.hasPrefix("tcp: received 0 ") }, "\(text)")
        let sending = lines.filter { $0.hasPrefix("na: thread ") }
        #expect(sending.map { !$0.contains(" sealed 0 ") } == [true, threads == 2], "\(text)")
        let receiving = lines.filter { $0.hasPrefix("nb: thread ") }
        #expect(receiving.count == threads && !receiving.contains { $0.hasSuffix(" opened 0") }, "\(text)")
        if threads == 1 { #expect(!lines.contains { $0.hasPrefix("na: passed 0 ") }, "\(text)") }
    }

    /// R20b: underlays with a tunnel's MTU, with jumbo frames, and with an MTU that has shrunk below what the network
    /// needs.
    @Test(arguments: [(1_420, 1_338), (9_000, 8_918), (1_420, 1_418)])
    func r20bTrafficPassesOverSmallAndJumboUnderlayMTUs(underlay: Int, network: Int) throws {
        let environment = ["UNDERLAY_MTU": "\(underlay)", "INNER_MTU": "\(network)", "SECONDS_EACH": "1"]
        let lines = try run("carry", environment: environment)
        let text = lines.joined(separator: "\n")
        #expect(lines.contains { $0.hasPrefix("ping 3 of 3") }, "\(text)")
        #expect(lines.contains { $0.hasPrefix("udp: received 274000 bytes") && $0.hasSuffix("wrong 0") }, "\(text)")
        #expect(lines.contains { $0.hasPrefix("tcp: received") && !$0.hasPrefix("tcp: received 0 ") }, "\(text)")
    }
}
