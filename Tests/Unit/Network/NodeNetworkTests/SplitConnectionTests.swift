import Primitives
import Testing

@testable import DoorProxy

@Suite final class SplitConnectionTests {
    private static let opening = [UInt8](repeating: 0, count: 15) + [2, 7, 7] + StreamFrame.preface
    private let connection = SplitConnection(now: Instant(nanoseconds: 0))
    private var lanes: [SplitLink] = []
    private var isFull = false
    private var client: SplitLink { connection.client }

    init() throws {
        for byte in Self.opening { connection.onInput([byte], from: client) }
        advance()
        _ = try take(client)
    }

    private func advance() {
        let changed = connection.advance(now: Instant(nanoseconds: 0), isFull: isFull)
        let new = changed.filter { link in link !== client && !lanes.contains { $0 === link } }
        for lane in new {
            #expect(lane.output.starts(with: Self.opening))
            lane.output.removeFirst(Self.opening.count)
        }
        lanes += new
    }

    private func send(_ frames: [StreamFrame], from link: SplitLink) {
        var bytes: [UInt8] = []
        for frame in frames { frame.write(to: &bytes) }
        connection.onInput(bytes, from: link)
        advance()
    }

    private func take(_ link: SplitLink) throws -> [StreamFrame] {
        var (reader, frames) = (StreamFrameReader(payloadLimit: StreamFrame.payloadBytes), [StreamFrame]())
        reader.append(exchange(&link.output, with: []))
        while let frame = try reader.next() { frames.append(frame) }
        return frames
    }

    private func head(_ stream: Int, ends: Bool = false) -> StreamFrame {
        StreamFrame(kind: .headers, flags: StreamFrame.endHeaders | (ends ? 1 : 0), stream: stream, payload: [0x82])
    }

    private func body(_ stream: Int, frames: Int) -> [StreamFrame] {
        let payload = ArraySlice<UInt8>(repeating: 0, count: StreamFrame.payloadBytes)
        return Array(repeating: StreamFrame(kind: .data, stream: stream, payload: payload), count: frames)
    }

    private func tick(_ seconds: Int) {
        connection.onTick(now: Instant(nanoseconds: 0) + .seconds(seconds))
        advance()
    }

    @Test func aWindowIsRenewedOnlyForWhatTheLaneTakes() throws {
        send([head(1)] + body(1, frames: 60), from: client)
        #expect(try take(client) == [.window(StreamFrame.defaultWindow, stream: 1)])
        #expect(connection.wantsInput(of: client, heldBytes: SplitterLimits.scarceBytes))
        #expect(!connection.wantsInput(of: client, heldBytes: SplitterLimits.totalBytes))
        send(body(1, frames: 8), from: client)
        #expect(try take(client).last == .reset(.flowControl, stream: 1))
        #expect(lanes[0].isClosed && connection.held.requests == 0)
    }

    @Test func aLanesOutputCountsAsHeld() throws {
        send([head(1)] + body(1, frames: 3), from: client)
        _ = try take(client)
        let bytes = connection.recount()
        #expect(connection.held.requests == 0 && bytes > 3 * StreamFrame.payloadBytes)
        #expect(!connection.wantsInput(of: client, heldBytes: SplitterLimits.totalBytes))
        _ = try take(lanes[0])
        #expect(connection.recount() == -bytes)
        #expect(connection.wantsInput(of: client, heldBytes: SplitterLimits.totalBytes))
    }

    @Test func aLaneIsReusedOnlyOnceItsRequestWasRead() throws {
        send([head(1)] + body(1, frames: 2) + [head(1, ends: true)], from: client)
        send([head(1, ends: true)], from: lanes[0])
        send([head(3)], from: client)
        var ping = try #require(try take(lanes[0]).last)
        ping.flags = StreamFrame.acknowledgement
        send([ping], from: lanes[0])
        send([head(5)], from: client)
        #expect(lanes.map(\.lastStream) == [5, 3])
    }

    @Test func aResetWaitsForTheWholeResponse() throws {
        send([.settings([.window: 0]), head(1)], from: client)
        send([head(1)] + body(1, frames: 1) + [head(1, ends: true), .reset(.cancelled, stream: 1)], from: lanes[0])
        #expect(try take(client).last == head(1))
        send([.window(StreamFrame.payloadBytes, stream: 1)], from: client)
        let rest = body(1, frames: 1) + [head(1, ends: true), .reset(.noError, stream: 1)]
        #expect(try take(client) == rest)
    }

    @Test func onlyAnUnseenRequestMayBeRepeated() throws {
        send([head(1), head(3)], from: client)
        send([.goAway(.noError, after: 0)], from: lanes[0])
        connection.onEnd(of: lanes[1], .broken)
        advance()
        let expected: [StreamFrame] = [
            .goAway(.noError, after: StreamFrame.greatest), .reset(.refused, stream: 1), .reset(.broken, stream: 3),
        ]
        #expect(try take(client) == expected)
        tick(ProxyLimits.closingSeconds)
        #expect(!client.isClosed)
        tick(ProxyLimits.clientSilenceSeconds)
        #expect(client.isClosed)
    }

    @Test func anUnreadResponseTimesOutAndAQuietStreamStays() throws {
        send([.settings([.window: 0]), head(1), head(3)], from: client)
        send([head(1)] + body(1, frames: 9), from: lanes[0])
        #expect(!connection.wantsInput(of: lanes[0], heldBytes: SplitterLimits.scarceBytes))
        for seconds in [0, ProxyLimits.clientSilenceSeconds] { tick(seconds) }
        #expect(lanes.map(\.isClosed) == [true, false])
    }

    @Test func aClientHasALimitedNumberOfLanes() throws {
        send((0...SplitterLimits.heldStreams).map { head(2 * $0 + 1) }, from: client)
        #expect(try take(client).map(\.fault) == [.refused])
        #expect(lanes.count == SplitterLimits.heldStreams)
    }

    @Test func referencesBecomeLiteralsWithTheSameBytes() throws {
        var expander = HeaderExpander()
        #expect(try expander.expand([0x40, 1, 97, 1, 0xe9, 0x60, 0x81, 7]) == [0, 1, 97, 1, 0xe9, 15, 17, 0x81, 7])
        #expect(try expander.expand([0x82, 0xbf, 0x7e, 0]) == [0x82, 0, 1, 97, 1, 0xe9, 15, 17, 0])
        #expect(try expander.expand(ArraySlice(repeating: 0xc0, count: 20_000)) == nil)
        #expect(throws: StreamFault.compression) { try expander.expand([0xc1]) }
    }

    @Test func referencesToLargeEntriesEndTheConnection() throws {
        let entry: ArraySlice<UInt8> = [0x41, 0x7f, 0x80, 30] + ArraySlice<UInt8>(repeating: 97, count: 127 + 30 * 128)
        let references = ArraySlice<UInt8>(repeating: 0xbe, count: 1_000)
        for id in [1, 3] { send([StreamFrame(kind: .headers, stream: id, payload: entry + references)], from: client) }
        #expect(!client.isClosed)
        send([5, 7].map { StreamFrame(kind: .headers, stream: $0, payload: references) }, from: client)
        #expect(try take(client).last == .goAway(.excessive, after: 7))
    }

    @Test func aFullSplitterSendsNewStreamsToAnotherConnection() throws {
        isFull = true
        send([head(1), head(3)], from: client)
        #expect(try take(client) == [.goAway(.noError, after: StreamFrame.greatest), .reset(.refused, stream: 3)])
        #expect(lanes.map(\.lastStream) == [1])
    }
}
