public import ClusterMessages
public import ClusterModel
public import GRPCCore
public import NodeExchange
public import Primitives

// From a manager to a volume's node. The node abandons the work when the call ends.
extension NodeCalls {
    public static let backUpVolume = NodeCall<BackupOrder, BackupProgress>("Volumes", "Backup", .serverStreaming)
    public static let estimateBackups = NodeCall<ListMessage<BackupEstimate>, ListMessage<BackupEstimate>>(
        "Volumes", "Estimate", .unary)
    public static let restoreVolume = NodeCall<RestoreOrder, BackupProgress>("Volumes", "Restore", .serverStreaming)
    public static let surveyBinds = NodeCall<BindSurvey, BindSurvey>("Volumes", "SurveyBinds", .unary)
    public static let readBind = NodeCall<BoundSource, ValueMessage<[UInt8]>>("Volumes", "ReadBind", .serverStreaming)
    public static let writeBind = NodeCall<ValueMessage<[UInt8]>, ValueMessage<[UInt8]>>(
        "Volumes", "WriteBind", .bidirectionalStreaming)
}

/// A tree may exceed a message, so its bytes travel in pieces.
extension BoundTree {
    private static let pieceBytes = 256 << 10

    public func send(to writer: RPCWriter<ValueMessage<[UInt8]>>) async throws {
        let bytes = serialized()
        for start in stride(from: 0, to: bytes.count, by: Self.pieceBytes) {
            try await writer.write(ValueMessage(Array(bytes[start...].prefix(Self.pieceBytes))))
        }
    }

    public init(receiving pieces: RPCAsyncSequence<ValueMessage<[UInt8]>, any Error>, maximumBytes: Int) async throws {
        var bytes: [UInt8] = []
        for try await piece in pieces {
            bytes += piece.value
            guard bytes.count <= maximumBytes else {
                throw Failure(.resourceExhausted, "the files exceed \(maximumBytes >> 20) MiB")
            }
        }
        try self.init(serialized: bytes)
    }
}
