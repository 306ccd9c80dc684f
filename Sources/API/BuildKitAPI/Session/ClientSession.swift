import Archives
import ClusterModel
import Dockerfile
import EngineCore
import EnginePorts
import FoundationEssentials
import GRPCCore
import GRPCNIOTransportHTTP2Posix
import GRPCProtobuf
import LinuxSystem
import NIOCore
import NIOPosix
import Primitives
import SwiftProtobuf
import Synchronization

/// Calls a client's own services (files, secrets, registry credentials, SSH agents) over a connection that the client
/// has opened.
final class ClientSession: Sendable {
    private typealias Client = GRPCClient<HTTP2ClientTransport.WrappedChannel>

    private let client: Client
    /// The directory for the agent sockets.
    private let folder: String
    /// The forwarding sockets by SSH agent id; nil once the session has ended.
    private let agents = Mutex<[String: Task<AgentSocket, any Error>]?>([:])

    /// - Parameter socket: the session takes ownership.
    init(_ socket: consuming OwnedDescriptor, folder: String) async throws {
        self.folder = folder
        let number = socket.release()
        let transport = try await HTTP2ClientTransport.WrappedChannel.wrapping(
            config: .defaults { config in
                config.http2.targetWindowSize = BuildKitLimits.windowBytes
                // No idle timeout: a `RUN` command may take hours without any call to the client.
                config.connection.maxIdleTime = nil
                config.connection.keepalive = .init(
                    time: BuildKitLimits.keepaliveTime, timeout: BuildKitLimits.keepaliveTimeout,
                    allowWithoutCalls: true)
            }
        ) { configure in
            let configured = Mutex<EventLoopFuture<HTTP2ClientTransport.WrappedChannel.ConfiguredChannel>?>(nil)
            _ = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .channelInitializer { channel in
                    let future = configure(channel)
                    configured.withLock { $0 = future }
                    return future.flatMap { _ in PingResponder.add(to: channel, isServer: false) }
                }
                .withConnectedSocket(number).get()
            guard let future = configured.withLock({ $0 }) else { throw ChannelError.alreadyClosed }
            return try await future.get()
        }
        client = GRPCClient(transport: transport)
    }

    /// Runs until the client closes the connection or the task is cancelled.
    func run() async {
        await withTaskCancellationHandler {
            try? await client.runConnections()
        } onCancel: {
            client.beginGracefulShutdown()
        }
        let ended = agents.withLock { agents in
            defer { agents = nil }
            return agents ?? [:]
        }
        for agent in ended.values { (try? await agent.value)?.close() }
    }

    // MARK: Calls

    /// Makes a unary call. Returns nil if the client does not implement the method or lacks the requested item.
    ///
    /// - Parameter refusals: the status codes that map to nil.
    private func ask<Input: SwiftProtobuf.Message & Sendable, Output: SwiftProtobuf.Message & Sendable>(
        _ service: String, _ method: String, _ input: Input, for type: Output.Type,
        refusals: Set<RPCError.Code> = [.unimplemented, .notFound]
    ) async throws -> Output? {
        do {
            return try await client.unary(
                request: ClientRequest(message: input), descriptor: .init(service, method, .unary),
                serializer: ProtobufSerializer<Input>(), deserializer: ProtobufDeserializer<Output>(),
                options: .defaults
            ) { try $0.message }
        } catch let error as RPCError where refusals.contains(error.code) {
            return nil
        } catch let error as RPCError {
            throw Failure(.unavailable, "the client does not answer \(service)/\(method): \(error.message)")
        } catch is RuntimeError { throw ClientSession.gone }
    }

    /// Thrown instead of gRPC's `RuntimeError`, which only describes the library's internal state.
    private static let gone = Failure(.unavailable, "the client has closed its session")

    /// Makes a bidirectional streaming call.
    ///
    /// - Throws: ``Failure`` `notFound` if the client does not implement the method or lacks the requested item.
    func exchange<Input: SwiftProtobuf.Message & Sendable, Output: SwiftProtobuf.Message & Sendable, Result: Sendable>(
        _ service: String, _ method: String, _ metadata: Metadata,
        writing write: @escaping @Sendable (RPCWriter<Input>) async throws -> Void,
        reading read: @escaping @Sendable (RPCAsyncSequence<Output, any Error>) async throws -> Result
    ) async throws -> Result {
        do {
            return try await client.bidirectionalStreaming(
                request: StreamingClientRequest(metadata: metadata, producer: write),
                descriptor: .init(service, method, .bidirectionalStreaming), serializer: ProtobufSerializer<Input>(),
                deserializer: ProtobufDeserializer<Output>(), options: .defaults
            ) { try await read($0.messages) }
        } catch let error as RPCError {
            let isMissing = [.unimplemented, .notFound].contains(error.code)
            throw Failure(
                isMissing ? .notFound : .unavailable,
                "the client does not answer \(service)/\(method): \(error.message)")
        } catch is RuntimeError { throw ClientSession.gone }
    }

    /// Writes each group of messages as one batch, because every write waits for another thread.
    private static func write<Message>(
        _ messages: AsyncStream<[Message]>
    ) -> @Sendable (RPCWriter<Message>) async throws -> Void {
        { writer in for await group in messages { try await writer.write(contentsOf: group) } }
    }

    // MARK: Files

    private func withPackets<Result: Sendable>(
        _ name: String, only: [String], excluding patterns: [String],
        _ body:
            @escaping @Sendable (
                RPCAsyncSequence<BuildKitPacket, any Error>, AsyncStream<[BuildKitPacket]>.Continuation
            ) async throws -> Result
    ) async throws -> Result {
        var metadata: Metadata = [:]
        for (key, values) in [("dir-name", [name]), ("followpaths", only), ("exclude-patterns", patterns)] {
            metadata.add(values, as: key)
        }
        let (requests, source) = AsyncStream.makeStream(of: [BuildKitPacket].self)
        return try await exchange(
            "moby.filesync.v1.FileSync", "DiffCopy", metadata, writing: ClientSession.write(requests)
        ) { packets in
            defer { source.finish() }
            return try await body(packets, source)
        }
    }

    /// Passes a directory's files to `body` as archive entries. `body` must read them to the end.
    ///
    /// - Parameters:
    ///   - name: the client's name for the directory.
    ///   - prefix: prepended to each path in the archive.
    ///   - rules: the files to exclude.
    ///   - report: called with the result of each received packet.
    func withFolder<Result: Sendable>(
        _ name: String, prefix: String, ignoring rules: IgnoreRules,
        report: @escaping @Sendable (FileReception.Answer) -> Void,
        _ body: @escaping @Sendable (SentFolder) async throws -> Result
    ) async throws -> Result {
        let bytes = rules.patterns.reduce(0) { $0 + $1.percentEncoded.utf8.count }
        let areTold = bytes <= BuildKitLimits.patternBytes
        let reception = FileReception(
            "the folder \(name)", prefix: prefix, ignoring: areTold ? IgnoreRules() : rules)
        return try await withPackets(name, only: [], excluding: areTold ? rules.patterns : []) { packets, requests in
            try await body(SentFolder(packets: packets, requests: requests, reception: reception, report: report))
        }
    }

    /// Reads small files from a directory. Missing ones are skipped.
    func files(_ paths: [String], of folder: String) async throws -> SmallFiles {
        try await withPackets(folder, only: paths, excluding: []) { packets, requests in
            var files = SmallFiles(paths)
            var isComplete = false
            // Keep reading: the client ends the stream only after it is told that everything has arrived.
            for try await packet in packets where !isComplete {
                let answer = try files.take(packet)
                isComplete = answer.isComplete
                let packets = BuildKitPacket.asking(for: answer.requests, isLast: isComplete)
                if !packets.isEmpty { requests.yield(packets) }
            }
            return files
        }
    }

    /// Passes `body` the archive that the client reads from its standard input.
    func withUpload<Result: Sendable>(
        _ path: String, _ body: @escaping @Sendable (RPCAsyncSequence<BuildKitPiece, any Error>) async throws -> Result
    ) async throws -> Result {
        let (none, source) = AsyncStream.makeStream(of: [BuildKitPiece].self)
        return try await exchange(
            "moby.upload.v1.Upload", "Pull", ["urlpath": "\(path)", "urlhost": "buildkit-session"],
            writing: ClientSession.write(none)
        ) { pieces in
            defer { source.finish() }
            return try await body(pieces)
        }
    }
}

extension ClientSession: BuildClient {
    func secret(_ id: String) async throws -> [UInt8]? {
        let secret = try await ask(
            "moby.buildkit.secrets.v1.Secrets", "GetSecret", BuildKitSecretRequest.with { $0.id = id },
            for: BuildKitPiece.self)
        guard secret?.data.count ?? 0 <= ModelLimits.secretBytes else {
            throw Failure(.invalidArgument, "the secret \"\(id)\" is larger than \(ModelLimits.secretBytes) bytes")
        }
        return secret.map { Array($0.data) }
    }

    func account(at registry: String) async throws -> APICredentials? {
        // Clients store Docker Hub's credentials under another host name.
        let host = registry == "docker.io" ? "registry-1.docker.io" : registry
        let account = try await ask(
            "moby.filesync.v1.Auth", "Credentials", BuildKitAccountRequest.with { $0.host = host },
            for: BuildKitAccountResponse.self)
        guard let account, !account.secret.isEmpty else { return nil }
        // A secret without a user name is an identity token.
        return account.username.isEmpty
            ? APICredentials(identityToken: account.secret)
            : APICredentials(username: account.username, password: account.secret)
    }

    func agent(_ id: String) async throws -> String? {
        let answer = try await ask(
            "moby.sshforward.v1.SSH", "CheckAgent", BuildKitAgentRequest.with { $0.id = id }, for: BuildKitNothing.self,
            // A client that offers only other agents responds with `unknown`.
            refusals: [.unimplemented, .notFound, .unknown])
        guard answer != nil else { return nil }
        let task = agents.withLock { agents -> Task<AgentSocket, any Error>? in
            if agents == nil { return nil }
            if let task = agents?[id] { return task }
            let path = "\(folder)/\(String(UInt64.random(in: 0 ... .max), radix: 36)).sock"
            let task = Task { try await AgentSocket(at: path) { [self] in try await forward($0, to: id) } }
            agents?[id] = task
            return task
        }
        guard let task else { throw ClientSession.gone }
        return try await task.value.path
    }

    /// Forwards a connection to the client's agent in both directions, with backpressure.
    private func forward(_ connection: NIOAsyncChannel<ByteBuffer, ByteBuffer>, to id: String) async throws {
        try await connection.executeThenClose { asked, answers in
            let hasAskedAll = Announcement<Void>()
            try await withWatchdog { [self] in
                try await exchange("moby.sshforward.v1.SSH", "ForwardAgent", ["buildkit.ssh.id": "\(id)"]) {
                    (writer: RPCWriter<BuildKitPiece>) in
                    defer { hasAskedAll.announce(()) }
                    for try await piece in asked {
                        try await writer.write(.with { $0.data = Data(piece.readableBytesView) })
                    }
                } reading: { (pieces: RPCAsyncSequence<BuildKitPiece, any Error>) in
                    for try await piece in pieces { try await answers.write(ByteBuffer(bytes: piece.data)) }
                }
            } watchdog: {
                // End the call once the local side has closed, or the agent would wait for more.
                try await hasAskedAll.value()
            }
        }
    }
}

extension BuildKitPacket {
    static func asking(for files: [UInt32], isLast: Bool) -> [BuildKitPacket] {
        files.map { id in .with { ($0.kind, $0.id) = (.request, id) } } + (isLast ? [.with { $0.kind = .end }] : [])
    }
}

extension MethodDescriptor {
    init(_ service: String, _ method: String, _ type: RPCType) {
        self.init(service: ServiceDescriptor(fullyQualifiedService: service), method: method, type: type)
    }
}

extension Metadata {
    /// Adds values as BuildKit does: if any is not printable ASCII, all are percent-encoded.
    mutating func add(_ values: [String], as key: String) {
        let isPlain = values.allSatisfy { $0.utf8.allSatisfy { (0x20..<0x7f).contains($0) } }
        for value in values { addString(isPlain ? value : value.percentEncoded, forKey: key) }
        if !isPlain { addString("1", forKey: key + "-encoded") }
    }
}

/// Exports of build results to the client.
extension ClientSession {
    private static let service = "moby.filesync.v1.FileSend"
    /// Chunk size per message; peers accept up to 4 MiB.
    private static let pieceBytes = 1 << 20

    /// Sends an archive to a file on the client or to its standard output.
    func send(_ archive: ArchiveBody) async throws {
        try await exchange(ClientSession.service, "DiffCopy", [:]) { (writer: RPCWriter<BuildKitPiece>) in
            for try await piece in archive {
                for part in ClientSession.parts(of: piece) { try await writer.write(.with { $0.data = part }) }
            }
        } reading: { (answers: RPCAsyncSequence<BuildKitPiece, any Error>) in
            for try await _ in answers {}
        }
    }

    private static func parts(of piece: ByteBuffer) -> [Data] {
        var piece = piece
        var parts: [Data] = []
        while let part = piece.readSlice(length: min(pieceBytes, piece.readableBytes)), part.readableBytes > 0 {
            parts.append(Data(part.readableBytesView))
        }
        return parts
    }

    /// Sends files to a directory on the client, which requests them after it has received the listing.
    ///
    /// - Parameter archive: called twice, and must return the same files each time.
    func sendFiles(of archive: @escaping @Sendable () async throws -> ArchiveBody) async throws {
        let listing = try await ClientSession.listing(of: try await archive())
        let asked = AskedFiles()
        try await exchange(ClientSession.service, "DiffCopy", [:]) { (writer: RPCWriter<BuildKitPacket>) in
            for status in listing.statuses { try await writer.write(.with { $0.status = status }) }
            try await writer.write(BuildKitPacket())
            try await ClientSession.write(try await archive(), listing, as: asked, to: writer)
            try await writer.write(.with { $0.kind = .end })
        } reading: { (packets: RPCAsyncSequence<BuildKitPacket, any Error>) in
            defer { asked.end() }
            for try await packet in packets {
                switch packet.kind {
                case .request: asked.add(packet.id)
                case .end: asked.end()
                case .error:
                    throw Failure(
                        .unavailable,
                        "the client cannot write its files: \(String(decoding: packet.data, as: UTF8.self))")
                case .status, .data, .UNRECOGNIZED: break
                }
            }
        }
    }

    private static func listing(of archive: ArchiveBody) async throws -> FolderListing {
        var reader = TarReader()
        var entries: [TarEntry] = []
        for try await piece in archive {
            for case .entry(let entry) in try reader.add(piece) { entries.append(entry) }
        }
        return FolderListing(entries)
    }

    /// Sends each file as soon as it is asked for, in the archive's order.
    private static func write(
        _ archive: ArchiveBody, _ listing: FolderListing, as asked: AskedFiles, to writer: RPCWriter<BuildKitPacket>
    ) async throws {
        var current: UInt32?
        func end() async throws {
            if let id = current { try await writer.write(.with { ($0.kind, $0.id) = (.data, id) }) }
            current = nil
        }
        var reader = TarReader()
        for try await piece in archive {
            for part in try reader.add(piece) {
                switch part {
                case .entry(let entry):
                    try await end()
                    current = listing.number(of: entry)
                    if let id = current, try await !asked.wait(for: id) { return }
                case .content(let content):
                    guard let id = current else { continue }
                    for data in parts(of: content) {
                        try await writer.write(.with { ($0.kind, $0.id, $0.data) = (.data, id, data) })
                    }
                }
            }
        }
        try await end()
        // Wait until the client reports that it has written everything.
        _ = try await asked.wait(for: nil)
    }
}
