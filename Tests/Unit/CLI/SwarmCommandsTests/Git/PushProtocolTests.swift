import Primitives
import Testing

@testable import GitDeploying
@testable import StackClient
@testable import SwarmClient

@Suite struct PushProtocolTests {
    private static let (none, first, second) = (
        PushRequest.noCommit, String(repeating: "a", count: 40), String(repeating: "b", count: 40)
    )

    /// - Returns: the request, and the bytes that were not read.
    private func read(_ bytes: [UInt8]) throws -> (request: PushRequest, rest: [UInt8]) {
        var rest = bytes[...]
        let request = try PushRequest { count in
            guard rest.count >= count else { return nil }
            defer { rest = rest.dropFirst(count) }
            return Array(rest.prefix(count))
        }
        return (request, Array(rest))
    }

    private func packets(_ lines: [String]) -> [UInt8] { lines.flatMap(PushPacket.line) + PushPacket.flush }

    private var sample: [UInt8] {
        packets([
            "shallow \(Self.first)", "\(Self.none) \(Self.first) refs/tags/v1\0 report-status push-options",
            "\(Self.first) \(Self.second) refs/heads/main", "\(Self.none) \(Self.second) refs/heads/topic",
            "\(Self.first) \(Self.none) refs/heads/master",
        ]) + packets(["force"])
    }

    @Test func thePackIsLeftForGit() throws {
        let (request, rest) = try read(sample + Array("PACK".utf8))
        #expect(rest == Array("PACK".utf8))
        #expect(request.shallowRoots == [Self.first] && request.options == ["force"])
        #expect(request.deployed?.command.new == Self.second && request.deployed?.branch == "main")
    }

    @Test func eachReferenceGetsItsOwnAnswer() throws {
        let request = try read(sample).request
        let others = [
            "ng refs/heads/topic only main or master is deployed: to deploy this branch, push topic:main",
            "ng refs/heads/master nothing is deleted by a push: run `swarmctl stack rm shop`",
        ]
        let start = ["unpack ok", "ng refs/tags/v1 tags and other references are not kept here"]
        #expect(request.report(refusal: nil, stack: "shop") == packets(start + ["ok refs/heads/main"] + others))
        #expect(request.report(refusal: "no", stack: "shop") == packets(start + ["ng refs/heads/main no"] + others))
    }

    @Test func onlyAClientThatSawTheRunningCommitReplacesItUnasked() throws {
        let request = try read(packets(["\(Self.first) \(Self.second) refs/heads/main\0 report-status"])).request
        #expect(request.overrides(Self.first) && !request.overrides(Self.second))
        #expect(try read(sample).request.overrides(Self.second))
    }

    @Test(arguments: UInt64(0)..<200) func aDamagedRequestYieldsOnlyObjectNames(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var bytes = sample
        for _ in 0..<Int.random(in: 1...3, using: &random) {
            bytes[Int.random(in: bytes.indices, using: &random)] = UInt8.random(in: 0...255, using: &random)
        }
        guard let request = try? read(bytes).request else { return }
        let names = request.shallowRoots + request.commands.flatMap { [$0.old, $0.new] }
        #expect(names.allSatisfy { $0.count == 40 && $0.allSatisfy(\.isHexDigit) })
    }

    @Test func everyCutRequestIsRefused() {
        let bytes = sample
        for count in 0..<bytes.count {
            #expect(throws: CommandFailure.self) { try read(Array(bytes.prefix(count))) }
        }
    }

    @Test func longOutputIsSplit() {
        let pieces = PushPacket.pieces([UInt8](repeating: 7, count: PushPacket.bandBytes + 1), in: .progress)
        #expect(pieces.count == 2 && pieces[1] == Array("0006".utf8) + [2, 7])
        #expect(PushPacket.pieces([], in: .data) == [Array("0005".utf8) + [1]])
    }

    @Test func aRepositoryIsAStacksName() throws {
        for path in ["/shop", "shop", "/shop.git", "shop.git/"] {
            #expect(try GitReceive.stackName(in: path) == "shop")
        }
        for path in ["", "/", "/../shop", "/a/b", "-x", "/.git", "a b"] {
            #expect(throws: CommandFailure.self) { try GitReceive.stackName(in: path) }
        }
    }
}
