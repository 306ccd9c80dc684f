public import ClusterMessages
public import ClusterModel
public import Consensus
public import GRPCCore
public import NodeExchange
public import Primitives
internal import Synchronization
public import X509

/// A call from one node to another, as `Protocols/` describes it.
public struct NodeCall<Request: MessageValue, Answer: MessageValue>: Sendable {
    let descriptor: MethodDescriptor
    /// Whether the answers contain tasks, which are then decoded with ``receivedSpecs``.
    let deliversTasks: Bool

    init(_ service: String, _ method: String, _ type: MethodDescriptor.RPCType, deliversTasks: Bool = false) {
        self.deliversTasks = deliversTasks
        descriptor = MethodDescriptor(fullyQualifiedService: "swarm.v1." + service, method: method, type: type)
    }
}

/// All calls between nodes. ``AuthorizationTable`` says who may make them.
public enum NodeCalls {
    // Certificates.
    public static let join = NodeCall<AdmissionRequest, AdmissionAnswer>("Identity", "Join", .unary)
    public static let renew = NodeCall<RenewalRequest, AdmissionAnswer>("Identity", "Renew", .unary)
    public static let testAddress = NodeCall<AddressTest, EmptyMessage>("Identity", "TestAddress", .unary)

    // From agents to managers.
    public static let session = NodeCall<AgentMessage, IfKnown<ManagerMessage>>(
        "Dispatcher", "Session", .bidirectionalStreaming, deliversTasks: true)

    // From nodes to managers.
    public static let leave = NodeCall<LeaveRequest, LeaveAnswer>("Control", "Leave", .unary)
    /// Looks up a network that plain containers may join, by name, id or id prefix.
    public static let findNetwork = NodeCall<ValueMessage<String>, ValueMessage<Network>>(
        "Control", "FindNetwork", .unary)
    /// The request lists all attachments that the calling node's plain containers need. The response has the same list,
    /// each with its address or the reason for rejecting it.
    public static let attach = NodeCall<ListMessage<ContainerAttachment>, ListMessage<ContainerAttachment>>(
        "Control", "Attach", .unary)
    /// Takes an image reference as users write it: `web:1`, `registry:5000/web@sha256:…`.
    public static let findImage = NodeCall<ValueMessage<String>, ImageLocation>("Control", "FindImage", .unary)
    /// Answers with one byte for each digest or name of the caller's images, which tells whether the cluster needs it.
    public static let neededImages = NodeCall<ListMessage<String>, ValueMessage<[UInt8]>>(
        "Control", "NeededImages", .unary)
    /// Answers with those of the calling node's volumes that a service names, which `volume prune` must keep.
    public static let namedVolumes = NodeCall<EmptyMessage, ListMessage<String>>("Control", "NamedVolumes", .unary)
    /// Answers with the services that use this volume of the calling node, and are stopped or asleep.
    public static let stoppedUsers = NodeCall<ValueMessage<String>, ListMessage<String>>(
        "Control", "StoppedUsers", .unary)
    public static let activeManagers = NodeCall<EmptyMessage, ActiveManagers>("Control", "ActiveManagers", .unary)
    public static let outdatedDoors = NodeCall<EmptyMessage, ListMessage<NodeID>>("Control", "OutdatedDoors", .unary)
    public static let leases = NodeCall<LeaseRequest, ListMessage<LeaseOrder>>("Control", "Leases", .unary)
    /// From a node behind NAT, which gets a ticket for each connection that waits for it.
    static let attend = NodeCall<EmptyMessage, ValueMessage<[UInt8]>>("Switchboard", "Attend", .serverStreaming)
    /// Answers with a ticket for one connection to a node behind NAT.
    static let reach = NodeCall<ValueMessage<NodeID>, ValueMessage<[UInt8]>>("Switchboard", "Reach", .unary)

    // From nodes to nodes.
    public static let resolveImage = NodeCall<ValueMessage<String>, ValueMessage<String>>("Images", "Resolve", .unary)
    public static let readBlob = NodeCall<BlobRequest, ValueMessage<[UInt8]>>("Images", "Read", .serverStreaming)
    public static let logs = NodeCall<LogsRequest, LogFrames>("Agent", "Logs", .serverStreaming)
    public static let moved = NodeCall<ManagerMove, EmptyMessage>("Agent", "Moved", .unary)
    /// From the source of a ``VolumeTransfer`` to its target.
    public static let copyVolumes = NodeCall<CopyMessage, CopyAnswer>("Volumes", "Copy", .bidirectionalStreaming)
    /// The request says whether the volumes are measured, which reads all their directories.
    public static let surveyVolumes = NodeCall<ValueMessage<Bool>, ListMessage<VolumeReading>>(
        "Volumes", "Survey", .unary)
    public static let surveyPaths = NodeCall<PathInquiry, PathInquiry>("Volumes", "Paths", .unary)
    /// From the node of a ``WriterLease`` to its grantor, which answers with the leases that it has renewed.
    public static let renewLeases = NodeCall<EmptyMessage, ListMessage<LeaseID>>("Volumes", "Renew", .unary)

    // Between managers, for data that is too large for a link.
    public static let installSnapshot = NodeCall<RaftSnapshotPiece, EmptyMessage>(
        "Raft", "InstallSnapshot", .clientStreaming)
}

/// One message of a snapshot stream to a follower: the data chunks in order, then the Raft message that installs the
/// snapshot. The stream is authenticated and encrypted; the snapshot's own end shows whether it is complete.
public enum RaftSnapshotPiece: ChoiceMessage {
    case data([UInt8])
    case message(Consensus.Message)

    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .data(let bytes): coder.write(1, bytes)
        case .message(let message): coder.write(2, message)
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1: .data(try coder.next("data"))
        case 2: .message(try coder.next("message"))
        default: nil
        }
    }
}

/// The specs of the tasks that this process has received. Each change of a task, and each new session, repeats them.
private let receivedSpecs = Mutex(SpecCache())

/// Serializes and deserializes messages for gRPC.
struct MessageBytes<Value: MessageValue>: MessageSerializer, MessageDeserializer {
    var hasTasks = false

    func serialize<Bytes: GRPCContiguousBytes>(_ message: Value) -> Bytes { Bytes(message.serialized()) }

    func deserialize<Bytes: GRPCContiguousBytes>(_ bytes: Bytes) throws -> Value {
        let bytes = bytes.withUnsafeBytes { Array($0) }
        do {
            guard hasTasks else { return try Value(serialized: bytes) }
            return try receivedSpecs.withLock { try Value(serialized: bytes, name: "message", specs: &$0) }
        } catch {
            throw Failure(.invalidArgument, "a message that cannot be read: \(error)").rpc
        }
    }
}

extension GRPCClient {
    /// Makes a unary call.
    public func ask<Request, Answer>(
        _ call: NodeCall<Request, Answer>, _ request: Request, options: CallOptions = .defaults
    ) async throws -> Answer {
        try await unary(
            request: ClientRequest(message: request), descriptor: call.descriptor,
            serializer: MessageBytes<Request>(), deserializer: MessageBytes<Answer>(), options: options
        ) { try $0.message }
    }

    /// Makes a server-streaming call.
    public func ask<Request, Answer, Result: Sendable>(
        _ call: NodeCall<Request, Answer>, _ request: Request, options: CallOptions = .defaults,
        reading read: @escaping @Sendable (RPCAsyncSequence<Answer, any Error>) async throws -> Result
    ) async throws -> Result {
        try await exchange(call, options: options, writing: { try await $0.write(request) }, reading: read)
    }

    /// Makes a bidirectional streaming call.
    public func exchange<Request, Answer, Result: Sendable>(
        _ call: NodeCall<Request, Answer>, options: CallOptions = .defaults,
        writing write: @escaping @Sendable (RPCWriter<Request>) async throws -> Void,
        reading read: @escaping @Sendable (RPCAsyncSequence<Answer, any Error>) async throws -> Result
    ) async throws -> Result {
        try await bidirectionalStreaming(
            request: StreamingClientRequest(producer: write), descriptor: call.descriptor,
            serializer: MessageBytes<Request>(), deserializer: MessageBytes<Answer>(hasTasks: call.deliversTasks),
            options: options
        ) { try await read($0.messages) }
    }
}

/// The client of a call.
///
/// This is a class because Swift 6.3.1 corrupts the stack when an async function takes a struct with as many fields as
/// gRPC's context.
public final class Caller: Sendable {
    private let context: ServerContext

    init(_ context: ServerContext) { self.context = context }

    /// The calling member; nil for a non-member. The handshake has verified the certificate.
    public var peer: PeerIdentity? { context.peer }
    public var certificate: Certificate? { context.peerCertificate }
    /// The client's address, without scheme and port.
    public var host: String { HostPort.host(ofPeer: context.remotePeer) }

    public func member() throws -> NodeID {
        guard let peer else { throw RPCError(code: .permissionDenied, message: "not a member") }
        return peer.node
    }
}

extension RPCRouter {
    /// Registers the handler of a unary call.
    public mutating func answer<Request, Answer>(
        _ call: NodeCall<Request, Answer>,
        _ body: @escaping @Sendable (Request, Caller) async throws -> Answer
    ) {
        register(call) { request, caller in
            let request = try await ServerRequest(stream: request)
            return StreamingServerResponse(
                single: ServerResponse(
                    message: try await mappingFailuresToRPC { try await body(request.message, caller) }))
        }
    }

    /// Registers the handler of a bidirectional streaming call.
    public mutating func exchange<Request, Answer>(
        _ call: NodeCall<Request, Answer>,
        _ body:
            @escaping @Sendable (RPCAsyncSequence<Request, any Error>, RPCWriter<Answer>, Caller) async throws
            -> Void
    ) {
        register(call) { request, caller in
            StreamingServerResponse { writer in
                try await mappingFailuresToRPC { try await body(request.messages, writer, caller) }
                return [:]
            }
        }
    }

    /// Registers the handler of a server-streaming call. It is cancelled when the caller goes, even if it is not writing.
    public mutating func stream<Request, Answer>(
        _ call: NodeCall<Request, Answer>,
        _ body: @escaping @Sendable (Request, RPCWriter<Answer>, Caller) async throws -> Void
    ) {
        register(call) { request, caller in
            let request = try await ServerRequest(stream: request)
            return StreamingServerResponse { writer in
                let work = Task { try await mappingFailuresToRPC { try await body(request.message, writer, caller) } }
                // gRPC signals a gone caller through its own handle, not by task cancellation.
                try await withRPCCancellationHandler {
                    try await withTaskCancellationHandler {
                        try await work.value
                    } onCancel: {
                        work.cancel()
                    }
                } onCancelRPC: {
                    work.cancel()
                }
                if work.isCancelled { throw RPCError(code: .unavailable, message: "the call was interrupted") }
                return [:]
            }
        }
    }

    private mutating func register<Request, Answer>(
        _ call: NodeCall<Request, Answer>,
        _ handler:
            @escaping @Sendable (StreamingServerRequest<Request>, Caller) async throws
            -> StreamingServerResponse<Answer>
    ) {
        registerHandler(
            forMethod: call.descriptor, deserializer: MessageBytes<Request>(), serializer: MessageBytes<Answer>()
        ) { request, context in try await handler(request, Caller(context)) }
    }
}

/// Converts a thrown ``Failure`` to a gRPC error, so that the client gets its code and message.
private func mappingFailuresToRPC<Value>(_ body: () async throws -> Value) async throws -> Value {
    do { return try await body() } catch let failure as Failure { throw failure.rpc }
}
