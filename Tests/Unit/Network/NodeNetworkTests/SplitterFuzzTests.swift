import Primitives
import TestSupport
import Testing

@testable import DoorProxy

private let opening = [UInt8](repeating: 0, count: 16) + StreamFrame.preface
private let now = Instant(nanoseconds: 0)

/// Damaged frames, random header tables and random schedules for the splitter.
@Suite struct SplitterFuzzTests {
    @Test func `Damaged frames of either side yield valid frames and leave nothing behind`() throws {
        let frames: [StreamFrame] = [
            .settings([.window: 9, .tableSize: 0]), StreamFrame(kind: .ping, payload: [0, 0, 0, 0, 0, 0, 0, 0]),
            StreamFrame(kind: .headers, stream: 1, payload: [0x3f, 1, 0x40, 1, 97, 1, 98, 0xbe, 0x7e, 0]),
            StreamFrame(kind: .data, flags: StreamFrame.padded, stream: 1, payload: [1, 2, 3]), .window(5, stream: 1),
            StreamFrame(kind: .headers, flags: StreamFrame.prioritized, stream: 3, payload: [0, 0, 0, 0, 1, 0x82]),
            .reset(.cancelled, stream: 3), .window(5, stream: 0), .goAway(.noError, after: 1),
        ]
        var valid: [UInt8] = []
        for frame in frames { frame.write(to: &valid) }
        // Trailers with a CONTINUATION.
        valid += [0, 0, 1, 1, 1, 0, 0, 0, 1, 0x82, 0, 0, 1, 9, 4, 0, 0, 0, 1, 0xbe]
        try Fuzzing.play(rounds: 1_000) { random, seed in
            let connection = SplitConnection(now: now)
            var links: [SplitLink] = []
            func feed(_ bytes: [UInt8], from link: SplitLink) {
                let cut = Int.random(in: 0...bytes.count, using: &random)
                for piece in [bytes[..<cut], bytes[cut...]] {
                    connection.onInput(Array(piece), from: link)
                    links += connection.advance(now: now)
                }
            }
            feed(opening + (seed % 4 == 0 ? valid : random.damaged(valid)), from: connection.client)
            if let lane = links.first(where: { $0.stream != nil }) { feed(random.damaged(valid), from: lane) }
            connection.onEnd(of: connection.client, .noError)
            for link in links + connection.advance(now: now) {
                var reader = StreamFrameReader(payloadLimit: StreamFrame.payloadBytes)
                reader.unread = exchange(&link.output, with: []).dropFirst(
                    link === connection.client ? 0 : opening.count)
                while try reader.next() != nil {}
                #expect(reader.unread.isEmpty && link.isClosed && link.stream == nil, "seed \(seed)")
            }
            #expect(connection.held.requests + connection.held.responses == 0, "seed \(seed)")
        }
    }

    @Test func `Each entry of a client's table expands to its own field`() throws {
        try Fuzzing.play(rounds: 20) { random, seed in
            var (expander, table) = (HeaderExpander(), [(field: [UInt8], size: Int)]())
            for _ in 0..<200 {
                // Huffman's longest codes make an entry largest on the wire.
                let length = Int.random(in: 0...33, using: &random)
                let value = random.bytes((length * 30 + 7) / 8)
                let field: [UInt8] = [1, 97, 0x80 | UInt8(value.count)] + value
                table.insert((field, 33 + length), at: 0)
                while table.reduce(0, { $0 + $1.size }) > 4_096 { table.removeLast() }
                let index = Int.random(in: table.indices, using: &random)
                let reference: [UInt8] = index < 65 ? [0xbe + UInt8(index)] : [0xff, UInt8(index - 65)]
                let block: [[UInt8]] = [[0x40], field, reference]
                let expected: [[UInt8]] = [[0], field, [0], table[index].field]
                let expanded = try expander.expand(ArraySlice(block.joined()))
                #expect(expanded == Array(expected.joined()), "seed \(seed)")
            }
        }
    }

    @Test func `Echoes complete on their own streams in any order of events, without a tick`() throws {
        var source = SeededRandom(seed: 0)
        let pattern = source.bytes(ProxyLimits.uploadWindowBytes + 200_000)
        for seed: UInt64 in 0..<18 {
            var random = SeededRandom(seed: seed)
            let connection = SplitConnection(now: now)
            let client = EchoPeer(connection.client, pattern, window: seed % 2 == 0 ? 30_000 : 1 << 22, isClient: true)
            var (peers, sizes) = ([client], [0, 9, 20_000, 200_000, pattern.count - 9].shuffled(using: &random))
            func settle() {
                for link in connection.advance(now: now) {
                    if !peers.contains(where: { $0.link === link }) {
                        link.output.removeFirst(opening.count)
                        peers.append(EchoPeer(link, pattern, window: ProxyLimits.uploadWindowBytes, isClient: false))
                    }
                    // As in the loop, only the returned links change their interest.
                    let wantsInput = connection.wantsInput(of: link, heldBytes: seed % 3 == 0 ? .max : 0)
                    peers.first { $0.link === link }?.interest = (
                        wantsInput || link === client.link, !link.output.isEmpty
                    )
                }
            }
            settle()
            while true {
                let ready = peers.filter { $0.canSend || $0.canReceive }
                if ready.isEmpty || random.next() % 8 == 0, let size = sizes.popLast() {
                    client.request(size)
                    continue
                }
                guard let peer = ready.randomElement(using: &random) else { break }
                let count = Int.random(in: 1...SplitterLimits.batchBytes, using: &random)
                if peer.canSend, !peer.canReceive || Bool.random(using: &random) {
                    connection.onInput(peer.send(count), from: peer.link)
                } else {
                    try peer.receive(count)
                    connection.onRoom(in: peer.link)
                }
                settle()
            }
            let areWhole = client.streams.allSatisfy { $0.hasEnded && $0.received == $0.size }
            let faults = peers.flatMap(\.faults)
            #expect(areWhole && faults.isEmpty, "seed \(seed): \(faults)")
        }
    }
}

/// A client, or HAProxy with an echoing task, which stops reading while its buffer is full. A stream's data is the
/// pattern from the offset of its id.
private final class EchoPeer {
    final class Stream {
        var (id, size, sent, received, balance) = (0, 0, 0, 0, 0)
        var (hasEnded, hasSentEnd) = (false, false)
    }

    let link: SplitLink
    var interest = (reads: false, writes: false)
    private(set) var streams: [Stream] = []
    private(set) var faults: [String] = []
    private let pattern: [UInt8]
    private let isClient: Bool
    private var output: [UInt8]
    private var reader = StreamFrameReader(payloadLimit: StreamFrame.payloadBytes)
    private var window = StreamFrame.defaultWindow

    init(_ link: SplitLink, _ pattern: [UInt8], window: Int, isClient: Bool) {
        (self.link, self.pattern, self.isClient) = (link, pattern, isClient)
        output = isClient ? opening : []
        StreamFrame.settings([.window: window]).write(to: &output)
        StreamFrame.window(window, stream: 0).write(to: &output)
    }

    var canSend: Bool { interest.reads && !output.isEmpty }
    var canReceive: Bool {
        interest.writes && (isClient || streams.allSatisfy { $0.size - $0.sent < ProxyLimits.bufferBytes })
    }

    func request(_ size: Int) { open(2 * streams.count + 1, size: size) }

    private func open(_ id: Int, size: Int) {
        if let last = streams.last, last.id >= id || !(isClient || last.hasSentEnd) { faults.append("\(id) is early") }
        let stream = Stream()
        (stream.id, stream.size) = (id, size)
        streams.append(stream)
        StreamFrame(kind: .headers, stream: id, payload: [0x82]).write(to: &output)
    }

    func send(_ count: Int) -> [UInt8] {
        let bytes = Array(output.prefix(count))
        output.removeFirst(bytes.count)
        fill()
        return bytes
    }

    func receive(_ count: Int) throws {
        let bytes = Array(link.output.prefix(count))
        link.output.removeFirst(bytes.count)
        reader.append(bytes)
        while let frame = try reader.next() {
            let stream = streams.first { $0.id == frame.stream }
            switch frame.kind {
            case .settings: window = frame.value(of: .window) ?? window
            case .ping: StreamFrame(kind: .ping, flags: 1, payload: frame.payload).write(to: &output)
            case .window: stream?.balance += frame.number
            case .headers: if !isClient { open(frame.stream, size: 0) }
            case .data: take(frame, of: try #require(stream))
            default: faults.append("\(frame)")
            }
        }
        fill()
    }

    private func take(_ frame: StreamFrame, of stream: Stream) {
        let expected = pattern.dropFirst(stream.id + stream.received).prefix(frame.payload.count)
        if stream.hasEnded || expected.first != frame.payload.first || expected.last != frame.payload.last {
            faults.append("\(stream.id) differs at \(stream.received)")
        }
        stream.received += frame.payload.count
        stream.hasEnded = frame.has(StreamFrame.endStream)
        if !isClient { stream.size = stream.received }
        for id in [0, stream.id] where !expected.isEmpty {
            StreamFrame.window(expected.count, stream: id).write(to: &output)
        }
    }

    private func fill() {
        for stream in streams {
            while !stream.hasSentEnd, output.count < SplitterLimits.batchBytes {
                let size = min(
                    stream.size - stream.sent, StreamFrame.payloadBytes, window + stream.balance - stream.sent)
                stream.hasSentEnd = stream.sent + size == stream.size && (isClient || stream.hasEnded)
                guard size > 0 || stream.hasSentEnd else { break }
                let payload = pattern.dropFirst(stream.id + stream.sent).prefix(size)
                StreamFrame(kind: .data, flags: stream.hasSentEnd ? 1 : 0, stream: stream.id, payload: payload)
                    .write(to: &output)
                stream.sent += size
            }
        }
    }
}
