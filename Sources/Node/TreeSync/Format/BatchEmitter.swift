/// Hands the batches of one stream to a caller.
final class BatchEmitter<Record: BatchRecord> {
    private var encoder: BatchEncoder<Record>
    private let emit: ([UInt8]) throws -> Void
    private var hasRecords = false
    /// Stays 0 for a stream without records.
    private(set) var sentBytes: UInt64 = 0

    init(rootCount: Int, emit: @escaping ([UInt8]) throws -> Void) {
        encoder = BatchEncoder(rootCount: rootCount, id: .random(in: .min ... .max))
        self.emit = emit
    }

    func send(_ record: Record) throws {
        hasRecords = true
        if let batch = encoder.add(record) { try deliver(batch) }
    }

    func finish() throws { try deliver(encoder.finish()) }

    private func deliver(_ batch: [UInt8]) throws {
        if hasRecords { sentBytes += UInt64(batch.count) }
        try emit(batch)
    }
}

extension BatchEmitter: ChangeTarget where Record == TreeChange {
    var isLocal: Bool { false }
    func clone(_ source: OpenEntry) -> Bool { false }
}
