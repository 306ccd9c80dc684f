import ByteStreams
import DockerSchema
import Foundation
import NIOCore
import Testing

@testable import ContainerCommands
@testable import Operations
@testable import StackClient
@testable import SwarmClient

@Suite struct StreamTests {
    @Test func aPartialDetachSequenceIsBufferedUntilItStopsMatching() throws {
        var keys = try DetachKeys(option: DetachKeys.standard)
        func check(_ bytes: [UInt8], _ passed: [UInt8], _ isComplete: Bool, _ line: Int = #line) {
            let result = keys.scan(bytes)
            #expect(result.input == passed && result.isWhole == isComplete, "line \(line)")
        }
        check([97, 16], [97], false)
        check([98], [16, 98], false)
        check([16, 16, 17, 99], [16], true)
        keys = try DetachKeys(option: "a,a,b")
        check(Array("aaab".utf8), [97], true)
        for wrong in ["", "ctrl-", "ctrl-1", "pq"] {
            #expect(throws: CommandFailure.self) { try DetachKeys(option: wrong) }
        }
    }

    @Test(arguments: [1, 3, 8, 9, 100])
    func outputIsDemultiplexedAtAnyChunkSize(pieceBytes: Int) {
        let sent: [UInt8] = [1, 0, 0, 0, 0, 0, 0, 3, 97, 98, 99, 2, 0, 0, 0, 0, 0, 0, 1, 33, 1, 0, 0, 0, 0, 0, 0, 0]
        var frames = OutputFrames()
        var streams: [UInt8: [UInt8]] = [:]
        for start in stride(from: 0, to: sent.count, by: pieceBytes) {
            for piece in frames.add(ByteBuffer(bytes: sent[start..<min(start + pieceBytes, sent.count)])) {
                streams[piece.stream, default: []] += piece.bytes.readableBytesView
            }
        }
        #expect(streams == [1: Array("abc".utf8), 2: Array("!".utf8)])
    }

    @Test func framesOfOneStreamThatArriveTogetherAreWrittenTogether() {
        let sent: [(UInt8, UInt8)] = [(1, 97), (1, 98), (2, 33), (1, 99)]
        var frames = OutputFrames()
        let pieces = frames.add(ByteBuffer(bytes: sent.flatMap { [$0.0, 0, 0, 0, 0, 0, 0, 1, $0.1] }))
        #expect(pieces.map { "\($0.stream):" + String(buffer: $0.bytes) } == ["1:ab", "2:!", "1:c"])
    }

    /// `swarmctl build --output - . | head` still has to remove a container after the pipe closes.
    @Test func aClosedPipeCanThrowInsteadOfExiting() async throws {
        signal(SIGPIPE, SIG_IGN)
        var ends: [Int32] = [0, 0]
        try #require(pipe(&ends) == 0)
        close(ends[0])
        defer { close(ends[1]) }
        let writer = OutputWriter(ends[1], exitsWhenUnread: false)
        await #expect(throws: OutputWriter.Unread.self) { try await writer.write(ByteBuffer(string: "x")) }
    }

    @Test func anAnswersHeadIsReadOnceItIsComplete() {
        let text = "HTTP/1.1 404 Not Found\r\ncontent-length: 12\r\n\r\n{}"
        #expect(AnswerHead(Array(text.utf8.prefix(30))) == nil)
        let head = AnswerHead(Array(text.utf8))
        #expect(head?.status == 404 && head?.bodyLength == 12 && head?.length == text.utf8.count - 2)
    }
}
