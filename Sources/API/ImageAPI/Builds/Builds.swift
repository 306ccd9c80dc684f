package import DockerSchema
package import Dockerfile
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import LinuxSystem
import NIOCore
import Primitives

/// Routes for building images from Dockerfiles on this node.
package enum BuildRoute: SubjectRoute {
    case build
    /// `docker builder prune`, and the last step of `docker system prune`.
    case prune
    /// Cancels a session build. Other builds are cancelled by closing their connection.
    case cancel

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path) {
        case (.post, ["build"]): self = .build
        case (.post, ["build", "prune"]): self = .prune
        case (.post, ["build", "cancel"]): self = .cancel
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ImageAPI) async throws -> Response {
        switch self {
        case .build where BuildOrder.hasSession(exchange.query):
            return try await BuildRoute.build(exchange, try await api.buildKitPort())
        case .build: return try await BuildRoute.build(exchange, api.callersBuilds)
        case .cancel:
            try await api.buildKitPort().cancel(exchange.query["id"] ?? "")
            return Reply.empty(.noContent)
        case .prune: return try await BuildRoute.prune(exchange, api.builds, now: api.cluster.now())
        }
    }

    // MARK: Building

    /// Receives the context and parses the Dockerfile first, so that errors in them get an HTTP status. Then streams
    /// the output.
    private static func build(_ exchange: Exchange, _ builds: any BuildPort) async throws -> Response {
        let order = try BuildOrder.read(exchange)
        let ready = try await builds.prepare(order, exchange.request.body)
        let lines = BuildLines(isQuiet: exchange.query.flag("q"), hasSteps: exchange.query.flag("steps"))
        return Response(
            status: .ok, headers: [.contentType: "application/json"],
            body: ResponseBody { writer in
                try await write(ready, lines, for: exchange.channel, to: &writer)
                try await writer.finish(nil)
            })
    }

    /// A session build, whose client displays BuildKit's status messages.
    private static func build(_ exchange: Exchange, _ builder: any BuildKitPort) async throws -> Response {
        let build = try BuildOrder.readSession(exchange)
        return Response(
            status: .ok, headers: [.contentType: "application/json"],
            body: ResponseBody { writer in
                let lines = Handover<ByteBuffer>()
                async let outcome = outcome(of: build, builder, lines)
                async let _: Void = probe(exchange.channel) { await lines.send(BuildLines.probe) }
                while let line = await lines.next() {
                    do { try await writer.write(line) } catch {
                        await lines.abandon()
                        builder.cancel(build.id)
                        throw error
                    }
                }
                switch await outcome {
                case .success(let id?):
                    try await writer.write(BuildLines.bytes(Docker.BuildLine(imageID: id)))
                    if exchange.query.flag("q") {
                        try await writer.write(BuildLines.bytes(Docker.BuildLine(stream: id + "\n")))
                    }
                case .success(nil): break
                case .failure(let error):
                    let code = (error as? BuildCommandFailure)?.exitCode ?? 0
                    let text = error is CancellationError ? "the build was cancelled" : "\(error)"
                    try await writer.write(BuildLines.bytes(Docker.BuildLine(error: text, exitCode: code)))
                }
                try await writer.finish(nil)
            })
    }

    private static func outcome(
        of build: SessionBuild, _ builder: any BuildKitPort, _ lines: Handover<ByteBuffer>
    ) async -> Result<String?, any Error> {
        let result: Result<String?, any Error>
        do {
            result = .success(
                try await builder.build(build) { message in
                    await lines.send(try BuildLines.bytes(Docker.BuildLine(trace: message)))
                })
        } catch { result = .failure(error) }
        await lines.finish()
        return result
    }

    @concurrent
    private static func write(
        _ ready: any ReadyBuild, _ lines: BuildLines, for client: any Channel, to writer: inout any ResponseBodyWriter
    ) async throws {
        let events = BuildOutputQueue<BuildEvent?>(maximumBytes: EngineLimits.buildOutputBytes)
        async let outcome = outcome(of: ready, events)
        async let _: Void = Self.probe(client) { events.add(nil) }
        var lines = lines
        if !lines.hasSteps { lines.classic = ClassicBuildOutput(ready.plan) }
        while let batch = await events.next() {
            let chunks = try lines.chunks(of: batch)
            if !chunks.isEmpty { try await writer.write(contentsOf: chunks) }
        }
        let skipped = events.skippedLines
        if skipped > 0, !lines.isQuiet {
            let warning = BuildEvent.warning("\(skipped) lines of output were skipped, as they were not read in time")
            try await writer.write(contentsOf: try lines.chunks(of: [warning]))
        }
        let result = await outcome
        if let rest = try lines.end(of: result) { try await writer.write(rest) }
        switch result {
        case .success(let (id, names)): try await lines.write(id, names, to: &writer)
        case .failure(let error):
            let code = (error as? BuildCommandFailure)?.exitCode ?? 0
            try await writer.write(BuildLines.bytes(Docker.BuildLine(error: "\(error)", exitCode: code)))
        }
    }

    /// Detects a disconnected client during a step without output, by a write that fails. Clients parse each line or
    /// chunk as JSON, so only one that has closed its side gets ``BuildLines/probe``.
    private static func probe(_ client: any Channel, send: @Sendable () async -> Void) async throws {
        while true {
            try await Clock.sleep(for: EngineLimits.buildProbeInterval)
            if await client.hasInputEnded() { await send() }
        }
    }

    private static func outcome(
        of ready: any ReadyBuild, _ events: BuildOutputQueue<BuildEvent?>
    ) async -> Result<(id: String, names: [String]), any Error> {
        defer { events.finish() }
        do {
            return .success(
                try await ready.run { event in
                    if case .said(_, let text) = event {
                        events.add(line: event, bytes: text.utf8.count)
                    } else {
                        events.add(event)
                    }
                })
        } catch {
            return .failure(error)
        }
    }

    // MARK: Pruning

    private static func prune(_ exchange: Exchange, _ builds: any BuildPort, now: Timestamp) async throws -> Response {
        let filters = try Filters(
            exchange.query,
            allowed: [
                "until", "unused-for", "id", "type", "description", "shared", "private", "inuse", "label", "label!",
            ])
        let until = try (filters["until"] + filters["unused-for"]).map {
            try Query.timeOrAge($0, "filters.until", now: now)
        }.min()
        // `reserved-space` was called `keep-storage` until API 1.47.
        let room = BuildCacheRetention(
            reserved: try byteCount("reserved-space", exchange.query) ?? byteCount("keep-storage", exchange.query) ?? 0,
            maximum: try byteCount("max-used-space", exchange.query) ?? 0,
            free: try byteCount("min-free-space", exchange.query) ?? 0)
        let (ids, bytes) = try await builds.pruneCache(
            includesShared: exchange.query.flag("all"), until: until, room: room
        ) { record in
            filters.allowsID(record.id) && filters.allowsExact("type", record.kind.rawValue)
                && filters.allowsExact("description", record.text)
                && filters.allowsExact("shared", "\(record.isShared)")
                && filters.allowsExact("private", "\(!record.isShared)")
                && filters.allowsExact("inuse", "\(record.isInUse)")
                // `docker system prune` passes label filters to everything. Cache records have no labels, so such a
                // filter matches none.
                && filters.allowsLabels("label", [:])
        }
        return try Reply.json(Docker.BuildCachePruned(CachesDeleted: ids, SpaceReclaimed: bytes))
    }

    /// Parses a size; nil if it is missing. Throws for an invalid one, because reading it as 0 would remove the whole
    /// cache.
    private static func byteCount(_ name: String, _ query: Query) throws(Failure) -> Int64? {
        guard let text = query[name], !text.isEmpty else { return nil }
        guard let bytes = Int64(text), bytes >= 0 else {
            throw Failure(.invalidArgument, "\(name): \"\(text)\" is not a number of bytes")
        }
        return bytes
    }
}

/// Formats build events as the JSON lines that the client reads.
private struct BuildLines: Sendable {
    /// Send only the image id.
    var isQuiet: Bool
    /// Also send structured steps, for `swarmctl`. Other clients get the classic builder's text.
    var hasSteps: Bool
    var classic: ClassicBuildOutput?

    /// A blank, which JSON allows before the next message.
    static let probe = ByteBuffer(string: " ")

    static func bytes(_ line: Docker.BuildLine) throws -> ByteBuffer {
        ByteBuffer(bytes: try DockerJSON.encode(line) + Array("\r\n".utf8))
    }

    /// One HTTP chunk per message.
    ///
    /// - Parameter events: a nil event yields ``probe``.
    mutating func chunks(of events: [BuildEvent?]) throws -> [ByteBuffer] {
        var chunks: [ByteBuffer] = []
        for event in events {
            guard let event else {
                chunks.append(BuildLines.probe)
                continue
            }
            if isQuiet { continue }
            let words = classic?.text(of: event) ?? BuildTranscript().text(of: event)
            guard !words.isEmpty else { continue }
            let line = Docker.BuildLine(stream: words, step: hasSteps ? Docker.BuildStep(event) : nil)
            chunks.append(try BuildLines.bytes(line))
        }
        return chunks
    }

    /// Output that remains to be shown after the build's end.
    mutating func end<Image>(of result: Result<Image, any Error>) throws -> ByteBuffer? {
        var isComplete = false
        if case .success = result { isComplete = true }
        guard !isQuiet, let rest = classic?.end(isComplete: isComplete), !rest.isEmpty else { return nil }
        return try BuildLines.bytes(Docker.BuildLine(stream: rest))
    }

    /// Writes the result in Docker's wording, which programs match on.
    @concurrent
    func write(_ id: String, _ names: [String], to writer: inout any ResponseBodyWriter) async throws {
        if isQuiet { return try await writer.write(BuildLines.bytes(Docker.BuildLine(stream: id + "\n"))) }
        try await writer.write(BuildLines.bytes(Docker.BuildLine(result: Docker.BuildResult(ID: id))))
        let short = id.dropFirst("sha256:".count).prefix(12)
        try await writer.write(BuildLines.bytes(Docker.BuildLine(stream: "Successfully built \(short)\n")))
        for name in names {
            try await writer.write(BuildLines.bytes(Docker.BuildLine(stream: "Successfully tagged \(name)\n")))
        }
    }
}

extension Docker.BuildStep {
    fileprivate init(_ event: BuildEvent) {
        switch event {
        case .begun(let step, let title): self.init(number: step, event: .begun, text: title)
        case .said(let step, let text): self.init(number: step, event: .said, text: text)
        case .ended(let step, let outcome): self.init(number: step, event: .ended, text: outcome.text)
        case .warning(let text): self.init(number: 0, event: .warning, text: text)
        }
    }
}

extension Docker.BuildCacheRecord {
    package init(_ record: BuildCacheRecord) {
        self.init(
            ID: record.id, kind: record.kind.rawValue, Description: record.text, InUse: record.isInUse,
            Shared: record.isShared,
            Size: record.sizeBytes, CreatedAt: record.created.rfc3339, LastUsedAt: record.lastUsed.rfc3339,
            UsageCount: record.uses)
    }
}
