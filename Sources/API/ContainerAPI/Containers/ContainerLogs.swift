import ClusterModel
import DockerSchema
package import EngineCore
package import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import NIOCore
import NodeExchange
package import Primitives
import SettingParsers

extension ContainerAPI {
    func containerLogs(_ name: String, _ exchange: Exchange) async throws -> Response {
        let options = try LogOptions(exchange.query)
        let container = try await containers.container(name)
        try container.checkLog()
        let lines = try await containers.logs(of: container.id, options)
        let isTerminal = container.definition.config.Tty ?? false
        let writer = ContainerLogWriter(
            isFollowed: options.follow, hasTimes: exchange.query.flag("timestamps"), isRaw: isTerminal,
            details: exchange.query.flag("details") ? container.logDetails : nil)
        let headers = options.headers(type: exchange.target.streamType(isTerminal: isTerminal))
        let body = exchange.request.body
        return Response(
            status: .ok, headers: headers,
            body: .streamed(watching: options.follow ? body : nil) { try await writer.write(lines, to: &$0) })
    }
}

extension LogOptions {
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the parameter.
    package init(_ query: Query) throws(Failure) {
        self.init(
            stdout: query.flag("stdout"), stderr: query.flag("stderr"), follow: query.flag("follow"),
            since: try query.time("since"), until: try query.time("until"))
        guard stdout || stderr else {
            throw Failure(.invalidArgument, "Bad parameters: you must choose at least one stream: stdout=1 or stderr=1")
        }
        tail = try LogOptions.lineCount("tail", in: query)
        if let text = query["grep"] { grep = try LogPattern(text) }
    }

    /// The headers of the response.
    package func headers(type: String) -> HTTPFields {
        var headers: HTTPFields = [.contentType: type]
        // Watching for the client's disconnect consumes the connection's input, so it cannot serve another request.
        if follow { headers[.connection] = "close" }
        // For 0.9.0: its client checks these two headers.
        if grep != nil, let name = HTTPField.Name(LogPattern.header) { headers[name] = "1" }
        if kept != nil, let name = HTTPField.Name(KeptLogSelection.header) { headers[name] = "1" }
        return headers
    }

    /// Reads the options for the merged logs of several tasks, which also include `newest`.
    package init(ofTasks query: Query) throws(Failure) {
        try self.init(query)
        newest = try LogOptions.lineCount("newest", in: query)
    }

    /// nil means all lines.
    package static func lineCount(_ name: String, in query: Query) throws(Failure) -> Int? {
        guard let text = query[name], text != "all" else { return nil }
        guard let count = Int(text) else {
            throw Failure(.invalidArgument, "\(name): \"\(text)\" is neither a number nor \"all\"")
        }
        // Clients also send -1 for "all".
        return count < 0 ? nil : count
    }
}

extension RequestTarget {
    /// Since API 1.42 the content type tells whether there are frame headers.
    package func streamType(isTerminal: Bool) -> String {
        isTerminal || isOlder(thanMinor: 42)
            ? "application/vnd.docker.raw-stream" : "application/vnd.docker.multiplexed-stream"
    }
}

extension ContainerDetails {
    private var logSettings: LogSettings {
        LogSettings(stored: LogDriver(definition))
    }

    /// - Throws: ``Failure`` if the container keeps no log.
    func checkLog() throws(Failure) {
        guard logSettings.destination == .nowhere else { return }
        throw Failure(
            .unimplemented,
            "configured logging driver does not support reading: container \(name) was created without a log")
    }

    /// The labels and environment variables selected by the log options, and the tag, as `docker logs --details` shows
    /// them.
    fileprivate var logDetails: String {
        let attributes = logSettings.attributes
        var chosen = attributes.chosen(
            labels: definition.config.Labels ?? [:], environment: definition.config.Env ?? [])
        if let tag = attributes.tag {
            let source = LogSource(
                containerID: id, containerName: name, imageID: imageID, imageName: definition.config.Image ?? "")
            chosen["tag"] = source.expanded(tag)
        }
        // Percent-encoded, because clients split at commas and spaces.
        return chosen.sorted { $0.key < $1.key }
            .map { "\(PercentCoding.encode($0.key))=\(PercentCoding.encode($0.value))" }.joined(separator: ",")
    }
}

/// Formats a container's log for Docker API clients.
package struct ContainerLogWriter {
    /// Send each line at once instead of batching.
    var isFollowed = false
    var hasTimes = false
    /// Whether to omit frame headers, as for terminal output.
    package var isRaw: Bool
    /// nil unless the client asked for details.
    var details: String? = nil

    package init(isFollowed: Bool = false, hasTimes: Bool = false, isRaw: Bool, details: String? = nil) {
        self.isFollowed = isFollowed
        self.hasTimes = hasTimes
        self.isRaw = isRaw
        self.details = details
    }

    @concurrent
    package func write(
        _ lines: AsyncThrowingStream<ContainerLogLine, any Error>, to response: inout any ResponseBodyWriter
    ) async throws {
        // Per stream, whether the last chunk ended mid-line. Only a line's first chunk gets the prefix.
        var isWithinLine = [false: false, true: false]
        var pieces = ByteBuffer()
        // Per stream, the beginning of a long line. Clients cut a time off each frame, so such a line gets only one.
        var held: [Bool: [UInt8]] = [:]
        var begun: [Bool: Timestamp] = [:]
        func release(isError: Bool) {
            guard let content = held.removeValue(forKey: isError) else { return }
            if !isRaw {
                pieces.writeImmutableBuffer(StreamFrame.header(isError ? .error : .output, length: content.count))
            }
            pieces.writeBytes(content)
        }
        func add(_ content: [UInt8], isError: Bool, at time: Timestamp) {
            if isWithinLine[isError] == false { begun[isError] = time }
            let isSlow = isFollowed && time - (begun[isError] ?? time) > EngineLimits.logJoinTimeout
            let isOpen = content.last != UInt8(ascii: "\n")
            isWithinLine[isError] = isOpen
            let joined = held.removeValue(forKey: isError).map { $0 + content } ?? content
            held[isError] = joined
            let continues = hasTimes && isOpen && !isSlow && content.count >= EngineLimits.logPieceBytes
            if !continues || joined.count >= EngineLimits.logFrameBytes { release(isError: isError) }
        }
        do {
            for try await line in lines {
                if line.isNotice {
                    // The pieces before and after a gap do not form a line.
                    for isError in [false, true] where isWithinLine[isError] == true {
                        add([UInt8(ascii: "\n")], isError: isError, at: line.time)
                    }
                }
                add(
                    (isWithinLine[line.isError] == true ? [] : prefix(of: line)) + line.bytes, isError: line.isError,
                    at: line.time)
                if pieces.readableBytes >= (isFollowed ? 1 : EngineLimits.logWriteBytes) {
                    try await response.write(pieces)
                    pieces = ByteBuffer()
                }
            }
        } catch let failure as Failure {
            for isError in [false, true] { release(isError: isError) }
            pieces.writeImmutableBuffer(isRaw ? ByteBuffer(string: "\(failure)\r\n") : StreamFrame.failure(failure))
            if isRaw {
                // Without frames, only a broken response tells the client of a failure.
                try await response.write(pieces)
                throw failure
            }
        }
        for isError in [false, true] { release(isError: isError) }
        if pieces.readableBytes > 0 { try await response.write(pieces) }
    }

    private func prefix(of line: ContainerLogLine) -> [UInt8] {
        var text = hasTimes ? line.time.rfc3339 + " " : ""
        if let details { text += details + " " }
        return Array(text.utf8)
    }
}
