/// An error code of RFC 9113 section 7. A thrown one ends the connection.
struct StreamFault: Error, Equatable {
    let code: Int

    static let noError = StreamFault(code: 0)
    static let malformed = StreamFault(code: 1)
    static let broken = StreamFault(code: 2)
    static let flowControl = StreamFault(code: 3)
    static let closed = StreamFault(code: 5)
    static let frameSize = StreamFault(code: 6)
    static let refused = StreamFault(code: 7)
    static let cancelled = StreamFault(code: 8)
    static let compression = StreamFault(code: 9)
    static let excessive = StreamFault(code: 11)
}

/// A frame of HTTP/2.
struct StreamFrame: Equatable {
    enum Kind: UInt8 {
        case data, headers, priority, reset, settings, push, ping, goAway, window, continuation
    }

    enum Setting: Int {
        case tableSize = 1, push, streams, window, frameSize
        case extendedConnect = 8
    }

    static let preface = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)
    static let headBytes = 9
    /// The payload that every peer accepts.
    static let payloadBytes = 16_384
    static let defaultWindow = 65_535
    /// The greatest window, and the greatest id of a stream.
    static let greatest = 0x7fff_ffff
    static let endStream: UInt8 = 1
    static let acknowledgement: UInt8 = 1
    static let endHeaders: UInt8 = 4
    static let padded: UInt8 = 8
    static let prioritized: UInt8 = 32

    var kind: Kind
    var flags: UInt8 = 0
    var stream = 0
    var payload: ArraySlice<UInt8> = []
    /// The bytes that the reader has removed from the payload. They count for flow control.
    var padding = 0

    func has(_ flag: UInt8) -> Bool { flags & flag != 0 }

    /// The increment of WINDOW_UPDATE, or the last stream of GOAWAY.
    var number: Int { payload.bigEndian(at: 0, count: 4) & Self.greatest }

    /// The code of RST_STREAM or GOAWAY.
    var fault: StreamFault { StreamFault(code: payload.bigEndian(at: kind == .goAway ? 4 : 0, count: 4)) }

    func value(of setting: Setting) -> Int? {
        stride(from: payload.count - 6, through: 0, by: -6)
            .first { payload.bigEndian(at: $0, count: 2) == setting.rawValue }
            .map { payload.bigEndian(at: $0 + 2, count: 4) }
    }

    static func settings(_ values: KeyValuePairs<Setting, Int>) -> StreamFrame {
        StreamFrame(kind: .settings, payload: values.flatMap { word($0.key.rawValue).suffix(2) + word($0.value) }[...])
    }

    static func window(_ increment: Int, stream: Int) -> StreamFrame {
        StreamFrame(kind: .window, stream: stream, payload: word(increment))
    }

    static func reset(_ fault: StreamFault, stream: Int) -> StreamFrame {
        StreamFrame(kind: .reset, stream: stream, payload: word(fault.code))
    }

    static func goAway(_ fault: StreamFault, after stream: Int) -> StreamFrame {
        StreamFrame(kind: .goAway, payload: word(stream) + word(fault.code))
    }

    private static func word(_ value: Int) -> ArraySlice<UInt8> {
        [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: value >> $0) }[...]
    }

    /// Appends the frame. A large header block goes on in CONTINUATION frames.
    func write(to output: inout [UInt8]) {
        var (rest, type, bits) = (payload, kind, flags & ~Self.endHeaders)
        repeat {
            let piece = rest.prefix(Self.payloadBytes)
            rest = rest.dropFirst(piece.count)
            if kind == .headers, rest.isEmpty { bits |= Self.endHeaders }
            let head = piece.count << 48 | Int(type.rawValue) << 40 | Int(bits) << 32 | stream
            output.append(0)
            withUnsafeBytes(of: head.bigEndian) { output.append(contentsOf: $0) }
            output.append(contentsOf: piece)
            (type, bits) = (.continuation, 0)
        } while !rest.isEmpty
    }
}

extension ArraySlice<UInt8> {
    func bigEndian(at offset: Int, count: Int) -> Int {
        dropFirst(offset).prefix(count).reduce(0) { $0 << 8 | Int($1) }
    }
}
