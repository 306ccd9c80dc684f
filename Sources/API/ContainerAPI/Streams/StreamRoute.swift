package import DockerSchema
package import EngineCore
package import EnginePorts
package import HTTPTypes
package import LinuxSystem
package import NIOCore
package import Primitives

/// Requests whose connection is hijacked for a program's streams or for the builder.
package enum StreamRoute: Hashable, Sendable {
    case attach(String)
    case attachWebSocket(String)
    case exec(String)
    /// A connection to one of a container's ports.
    case port(String)
    /// A client's BuildKit gRPC calls to the builder.
    case builder
    /// The builder's calls to the client whose session has this id.
    case buildSession(String)

    /// - Parameter session: the value of `X-Docker-Expose-Session-Uuid`.
    package init?(_ method: HTTPRequest.Method, _ path: [String], session: String = "") {
        switch (method, path) {
        case (.post, ["grpc"]):
            self = .builder
            return
        case (.post, ["session"]):
            self = .buildSession(session)
            return
        default: guard path.count >= 3 else { return nil }
        }
        switch (method, path[0], path[2...]) {
        case (.post, "containers", ["attach"]): self = .attach(path[1])
        case (.get, "containers", ["attach", "ws"]): self = .attachWebSocket(path[1])
        case (.post, "exec", ["start"]): self = .exec(path[1])
        case (.post, "containers", ["forward"]): self = .port(path[1])
        default: return nil
        }
    }
}

extension StreamRoute {
    /// Whether the connection switches to HTTP/2, in either direction.
    package var isOfBuilder: Bool {
        switch self {
        case .builder, .buildSession: true
        case .attach, .attachWebSocket, .exec, .port: false
        }
    }
}

/// The response to a ``StreamRoute`` request.
package enum StreamAnswer: Sendable {
    /// An ordinary response without a stream, as for a detached exec.
    case brief(BriefAnswer)
    case stream(ProgramStreams, StreamTerms)
    /// A stream that is preceded by the program's earlier output.
    case streamWithLog(AsyncThrowingStream<ContainerLogLine, any Error>, ProgramStreams, StreamTerms)
    /// The program failed to start. The error is sent in place of its output, and clients then query the exit code.
    case failed(Failure, hasFrames: Bool)
}

extension StreamAnswer {
    /// Streams a connection like a terminal: one stream, without frames.
    package static func bytes(of connection: SharedDescriptor) -> StreamAnswer {
        .stream(
            .socket(connection, isTerminal: true),
            StreamTerms(
                isTerminal: true, hasFrames: false, takesInput: true, halfClose: .endsInput, outlivesClient: false))
    }

    /// Streams a connection in ``PortFrames``.
    static func frames(of connection: SharedDescriptor) -> StreamAnswer {
        .stream(
            .socket(connection, isTerminal: true),
            StreamTerms(
                isTerminal: true, hasFrames: true, takesInput: true, halfClose: .endsInput, outlivesClient: false,
                isFramedPort: true))
    }
}

/// How a program's streams map to a client's connection.
package struct StreamTerms: Sendable {
    /// The effect of a client's half-close.
    package enum HalfClose: Sendable {
        /// The program's side gets EOF.
        case endsInput
        /// The whole connection ends.
        case detaches
        /// The container's input stays open for later clients. Its supervisor detaches a client at EOF, as Docker does,
        /// so EOF is withheld while a client waits for the exit code, which it would get without the output.
        case detachesUnlessAwaited
    }

    /// The program's side is one unframed stream: a terminal or a raw connection.
    package var isTerminal: Bool
    /// The client expects framed output.
    package var hasFrames: Bool
    /// The client's bytes are forwarded to the program's input.
    var takesInput: Bool
    var halfClose: HalfClose
    /// The program (an exec) keeps running after the client disconnects, and its output is then read and discarded.
    var outlivesClient: Bool
    /// nil without a terminal.
    var detachKeys: DetachKeys? = nil
    /// The container that the streams belong to, for the detach event.
    package var containerID = ""
    /// The exec that was started for this connection.
    package var execID: String? = nil
    /// Both directions are in ``PortFrames``.
    package var isFramedPort = false

    package init(
        isTerminal: Bool, hasFrames: Bool, takesInput: Bool, halfClose: HalfClose, outlivesClient: Bool,
        detachKeys: DetachKeys? = nil, containerID: String = "", execID: String? = nil, isFramedPort: Bool = false
    ) {
        self.isTerminal = isTerminal
        self.hasFrames = hasFrames
        self.takesInput = takesInput
        self.halfClose = halfClose
        self.outlivesClient = outlivesClient
        self.detachKeys = detachKeys
        self.containerID = containerID
        self.execID = execID
        self.isFramedPort = isFramedPort
    }
}

extension ContainerAPI {
    package func connect(_ name: String, _ query: Query) async throws -> StreamAnswer {
        guard let number = UInt16(query["port"] ?? ""), number > 0 else {
            throw Failure(.invalidArgument, "invalid port \"\(query["port"] ?? "")\": give one from 1 to 65535")
        }
        let connection = try await containers.connect(to: name, port: number)
        return query.flag("frames") ? .frames(of: connection) : .bytes(of: connection)
    }

    package func attach(
        _ name: String, _ query: Query, canHaveFrames: Bool, takesAll: Bool = false
    ) async throws -> StreamAnswer {
        let container = try await containers.container(name)
        let config = container.definition.config
        let isTerminal = config.Tty ?? false
        let follows = query.flag("stream")
        let request = AttachRequest(
            input: (takesAll || query.flag("stdin")) && follows && config.OpenStdin ?? false,
            output: takesAll || query.flag("stdout"), error: takesAll || query.flag("stderr"))
        let keys = try query["detachKeys"].map { text throws(Failure) in try DetachKeys(parameter: text) }
        let sharesInput = !isTerminal && canHaveFrames && config.StdinOnce != true && (request.output || request.error)
        let terms = StreamTerms(
            isTerminal: isTerminal, hasFrames: !isTerminal && canHaveFrames, takesInput: request.input,
            halfClose: sharesInput ? .detachesUnlessAwaited : .endsInput, outlivesClient: false,
            detachKeys: isTerminal ? keys ?? .usual : nil,
            containerID: container.id)
        // Attach before reading the log, so that output written in the meantime is buffered in the connection.
        let streams =
            follows ? try await containers.attach(container.id, request) : .pipes(input: nil, output: nil, error: nil)
        guard query.flag("logs") else { return .stream(streams, terms) }
        try container.checkLog()
        var past = LogOptions(stdout: request.output, stderr: request.error)
        past.until = cluster.now()
        return .streamWithLog(try await containers.logs(of: container.id, past), streams, terms)
    }

    package func startExec(_ id: String, _ body: ByteBuffer) async throws -> StreamAnswer {
        let options =
            body.readableBytes == 0
            ? Docker.ExecStart() : try DockerJSON.decode(Docker.ExecStart.self, from: body.readableBytesView)
        let exec = try await containers.exec(id)
        let request = exec.request
        if options.Detach ?? false {
            _ = try await containers.startExec(id, isDetached: true)
            return .brief(BriefAnswer(body: []))
        }
        // Framing follows this request's `Tty`, not the one that the exec was created with, because the client parses
        // the response accordingly.
        let hasFrames = !(options.Tty ?? false)
        let streams: ProgramStreams?
        do {
            streams = try await containers.startExec(id, isDetached: false)
        } catch let failure as Failure where failure.code != .notFound {
            // An exec that has not started has no exit code, which clients would take for 0. Compose's `watch` starts
            // an exec again after attaching to it, and tolerates that error only inside the stream.
            if try await !containers.exec(id).wasStarted { throw failure }
            return .failed(failure, hasFrames: hasFrames)
        }
        if request.hasTerminal, let size = APITerminalSize(options.ConsoleSize), size != request.size {
            // The resize fails if the program has already exited, which is harmless.
            try? await containers.resizeExec(id, columns: size.columns, rows: size.rows)
        }
        let keys = try request.detachKeys.isEmpty ? DetachKeys.usual : DetachKeys(parameter: request.detachKeys)
        return .stream(
            streams ?? .pipes(input: nil, output: nil, error: nil),
            StreamTerms(
                isTerminal: request.hasTerminal, hasFrames: hasFrames, takesInput: request.input,
                halfClose: request.hasTerminal ? .detaches : .endsInput, outlivesClient: true,
                detachKeys: request.hasTerminal ? keys : nil, containerID: exec.containerID, execID: id))
    }
}

extension DetachKeys {
    /// Parses the keys as clients send them.
    init(parameter text: String) throws(Failure) {
        do throws(UnknownKey) {
            try self.init(text)
        } catch {
            throw Failure(.invalidArgument, "invalid detach keys (\(text)): \"\(error.text)\" is not a key")
        }
    }
}
