public import ClusterModel
public import Primitives

extension Transaction {
    /// Encodes a log entry: the format version, then the message. Equal transactions give equal bytes, regardless of
    /// dictionary insertion order. Durations keep nanosecond precision.
    ///
    /// - Parameter format: the format of the state. The entry has the current one if it has a new field, so that an
    ///   older manager rejects it as a whole.
    public func encoded(for format: UInt8 = StateFormat.lastRelease) -> [UInt8] {
        let context = TransactionContext(sharesSpecs: hasTasks)
        var bytes = serialized(after: [0], context: context)
        bytes[0] = context.hasNewFields ? StateFormat.current : max(format, raisesFormatTo)
        return bytes
    }

    /// - Throws: ``MessageError`` for a newer format (naming both versions), corrupt data, or an invalid field.
    public init(encoded bytes: [UInt8]) throws(MessageError) {
        try self.init(encoded: bytes) { () throws(MessageError) in
            try Transaction(serialized: bytes, from: 1, name: "transaction")
        }
    }

    /// Like ``init(encoded:)``, for a reader of many entries.
    public init(encoded bytes: [UInt8], specs: inout SpecCache) throws(MessageError) {
        try self.init(encoded: bytes) { () throws(MessageError) in
            try Transaction(serialized: bytes, from: 1, name: "transaction", specs: &specs)
        }
    }

    private init(encoded bytes: [UInt8], decode: () throws(MessageError) -> Transaction) throws(MessageError) {
        let version = try formatVersion(of: bytes, newest: StateFormat.current, what: "transaction")
        self = try decode()
        predatesRemovalCount = version == MessageLimits.uncountedTransactionFormatVersion && countsAsRemoval
    }

    /// Whether the transaction creates or updates any task.
    private var hasTasks: Bool {
        changes.contains { change in
            switch change {
            case .create(.task), .update(.task, _): true
            default: false
            }
        }
    }
}

extension ClusterObject {
    /// The format's version, then the message; see ``Transaction/encoded(for:)``.
    public func encoded() -> [UInt8] { serialized(after: [MessageLimits.objectFormatVersion]) }

    /// - Throws: ``MessageError`` as ``Transaction/init(encoded:)``.
    public init(encoded bytes: [UInt8]) throws(MessageError) {
        _ = try formatVersion(of: bytes, newest: MessageLimits.objectFormatVersion, what: "object")
        self = try ClusterObject(serialized: bytes, from: 1, name: "object")
    }
}

private func formatVersion(of bytes: [UInt8], newest: UInt8, what: String) throws(MessageError) -> UInt8 {
    guard let found = bytes.first else { throw MessageError(what, "no bytes") }
    try checkVersion(found, newest: newest, what: what)
    return found
}

func checkVersion<Number: FixedWidthInteger>(
    _ found: Number, newest: Number, what: String
) throws(MessageError) {
    guard found <= newest else {
        throw MessageError(
            what, "format version \(found) is newer than \(newest), the newest this program reads: upgrade it")
    }
    guard found > 0 else { throw MessageError(what, "format version 0 does not exist: damaged") }
}
