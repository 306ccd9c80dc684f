import Dockerfile
import FoundationEssentials
import ImageStore
import Primitives
import SwiftProtobuf

/// Converts build events to BuildKit's status messages.
struct BuildStatus: Sendable {
    /// Steps that are not from the Dockerfile, such as loading it or the context, have negative numbers.
    static let definition = -1
    static let ignoreRules = -2
    static let context = -3
    /// The step that pushes an image's first name. The steps for further names count down from it.
    static let firstPush = -4

    /// The error message of a cancelled step or call. Clients match on this text.
    static let cancelled = "context canceled"

    /// The build's reference. It makes step digests unique, since clients may show several builds together.
    let reference: String
    /// The start time and title of each running step, by number.
    private var begun: [Int: (time: Timestamp, title: String)] = [:]

    init(reference: String) { self.reference = reference }

    mutating func message(of event: BuildEvent, at time: Timestamp) -> BuildKitStatusResponse {
        switch event {
        case .begun(let step, let title):
            begun[step] = (time, title)
            return .with { $0.vertexes = [vertex(step)] }
        case .said(let step, let text):
            return .with { response in
                response.logs = [
                    .with { log in
                        log.vertex = digest(step)
                        log.timestamp = .init(time)
                        log.stream = 1
                        log.message = Data((text + "\n").utf8)
                    }
                ]
            }
        case .ended(let step, let outcome):
            defer { begun[step] = nil }
            var vertex = vertex(step)
            vertex.completed = .init(time)
            switch outcome {
            case .done: break
            case .cached: vertex.cached = true
            case .failed: return failure(of: step, "it has failed", at: time)
            case .cancelled: vertex.error = BuildStatus.cancelled
            }
            return .with { $0.vertexes = [vertex] }
        case .warning(let text):
            return .with { response in
                response.warnings = [
                    .with { warning in
                        // Clients require a warning to refer to a step that they have already seen.
                        warning.vertex = digest(BuildStatus.definition)
                        warning.level = 1
                        warning.short = Data(text.utf8)
                    }
                ]
            }
        }
    }

    mutating func failure(of step: Int, _ reason: String, at time: Timestamp) -> BuildKitStatusResponse {
        defer { begun[step] = nil }
        var vertex = vertex(step)
        vertex.completed = .init(time)
        vertex.error = reason
        return .with { $0.vertexes = [vertex] }
    }

    private func vertex(_ step: Int) -> BuildKitVertex {
        .with { vertex in
            vertex.digest = digest(step)
            vertex.name = begun[step]?.title ?? ""
            if let time = begun[step]?.time { vertex.started = .init(time) }
        }
    }

    /// Clients identify a step by its digest.
    private func digest(_ step: Int) -> String {
        ContentDigest(hashing: Array("\(reference)/\(step)".utf8)).description
    }
}

extension BuildKitStatusResponse {
    /// Joins messages into fewer ones, none of which is too large for clients.
    static func joining(_ messages: [BuildKitStatusResponse]) -> [BuildKitStatusResponse] {
        var joined: [BuildKitStatusResponse] = []
        var current = BuildKitStatusResponse()
        var bytes = 0
        for message in messages {
            let size = message.logs.reduce(0) { $0 + $1.message.count }
            if bytes > 0, bytes + size > BuildKitLimits.messageOutputBytes {
                joined.append(current)
                (current, bytes) = (BuildKitStatusResponse(), 0)
            }
            current.vertexes += message.vertexes
            current.statuses += message.statuses
            current.logs += message.logs
            current.warnings += message.warnings
            bytes += size
        }
        return joined + [current]
    }
}

extension Google_Protobuf_Timestamp {
    init(_ time: Timestamp) {
        let (seconds, rest) = time.nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
        self.init(seconds: seconds, nanos: Int32(rest))
    }
}
