/// A progress event of a running build.
public enum BuildEvent: Hashable, Sendable {
    /// Steps are numbered in the order in which they start.
    case begun(step: Int, title: String)
    /// Command output or a progress message: whole lines, without the newline.
    case said(step: Int, text: String)
    case ended(step: Int, Outcome)
    case warning(String)

    public enum Outcome: Hashable, Sendable {
        case done(milliseconds: Int64)
        /// The result came from the cache.
        case cached
        case failed
        /// Another step has failed, or the client has disconnected.
        case cancelled
    }
}

/// Formats build events as lines prefixed with the step number, like Docker's `--progress=plain`.
public struct BuildTranscript: Sendable {
    public init() {}

    /// Includes the trailing newline.
    public func text(of event: BuildEvent) -> String {
        switch event {
        case .begun(let step, let title): "#\(step) \(title)\n"
        case .said(let step, let text): "#\(step) \(text)\n"
        case .ended(let step, let outcome): "#\(step) \(outcome.text)\n"
        case .warning(let text): "WARNING: \(text)\n"
        }
    }
}

extension BuildEvent.Outcome {
    public var text: String {
        switch self {
        case .done(let milliseconds): "DONE " + BuildEvent.seconds(milliseconds)
        case .cached: "CACHED"
        case .failed: "ERROR"
        case .cancelled: "CANCELED"
        }
    }
}

extension BuildEvent {
    /// `12.3s`
    public static func seconds(_ milliseconds: Int64) -> String {
        "\(milliseconds / 1000).\(milliseconds % 1000 / 100)s"
    }
}
