import NIOCore
import NIOEmbedded
import Testing

@testable import ContainerAPI

/// docker-py loses data that arrives together with a stream's response head.
@Suite struct SplitResponseHeadTests {
    @Test(arguments: [
        ["HTTP/1.1 101 X\r\nA: b\r\n\r\n", "one"], ["HTTP/1.1 101 X\r\nA: b\r\n\r\none"],
        ["HTTP/1.1 1", "01 X\r\n\r\none"],
    ])
    func dataAfterTheResponseHeadIsWrittenSeparately(pieces: [String]) throws {
        let channel = EmbeddedChannel(handler: SplitResponseHead())
        try channel.connect(to: try SocketAddress(unixDomainSocketPath: "/x")).wait()
        for piece in pieces { try channel.writeOutbound(ByteBuffer(string: piece)) }
        var sent: [String] = []
        while let buffer = try channel.readOutbound(as: ByteBuffer.self) { sent.append(String(buffer: buffer)) }
        #expect(sent.joined() == pieces.joined())
        #expect(sent.last == "one" && sent.dropLast().last?.hasSuffix("\r\n\r\n") == true, "\(sent)")
        _ = try channel.finish()
    }
}
