/// Scans terminal input for the key sequence that detaches a client without stopping the program.
public struct DetachKeys: Hashable, Sendable {
    private let sequence: [UInt8]
    /// The prefix of the sequence typed so far, withheld from the program.
    private var held: [UInt8] = []

    /// Docker's default: ctrl-p, ctrl-q.
    public static let usual = DetachKeys(sequence: [16, 17])

    private init(sequence: [UInt8]) { self.sequence = sequence }

    /// An item of the comma-separated list that is not a key.
    public struct UnknownKey: Error {
        public var text: String
    }

    /// - Parameter text: comma-separated keys: single characters, or `ctrl-` and a letter or one of `@[\]^_`.
    public init(_ text: String) throws(UnknownKey) {
        var sequence: [UInt8] = []
        for key in text.split(separator: ",", omittingEmptySubsequences: false) {
            guard let byte = DetachKeys.byte(of: key) else { throw UnknownKey(text: String(key)) }
            sequence.append(byte)
        }
        self.init(sequence: sequence)
    }

    private static func byte(of key: Substring) -> UInt8? {
        let bytes = Array(key.utf8)
        if bytes.count == 1 { return bytes[0] }
        guard bytes.count == 6, key.lowercased().hasPrefix("ctrl-") else { return nil }
        switch bytes[5] {
        case UInt8(ascii: "@")...UInt8(ascii: "_"), UInt8(ascii: "a")...UInt8(ascii: "z"): return bytes[5] & 0x1f
        default: return nil
        }
    }

    /// Returns the bytes to forward to the program, and whether the sequence is complete. Bytes after a complete
    /// sequence are dropped.
    public mutating func scan(_ bytes: some Sequence<UInt8>) -> (input: [UInt8], isWhole: Bool) {
        var input: [UInt8] = []
        for byte in bytes {
            held.append(byte)
            while !sequence.starts(with: held) { input.append(held.removeFirst()) }
            if held.count == sequence.count {
                held = []
                return (input, true)
            }
        }
        return (input, false)
    }
}
