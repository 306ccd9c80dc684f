import Primitives

/// A message without a stated cause: one of Docker, or one that was stored before 0.5.0. This is the only place that
/// derives a cause from a message's words.
public enum LegacyText: Hashable, Sendable {
    case task(message: String, error: String)
    case update(String)
    case node(String)
    case certificate(String)
    /// The fault of a transfer before 0.6.0.
    case transfer(String)
    /// An error response of Docker's daemon.
    case refusal(httpStatus: Int, String)
    /// The error of starting a plain container. Docker's client defines the exit codes of `run` by these words, whatever
    /// has failed, and `swarmctl` has the same codes.
    case start(String)

    public var cause: Cause? {
        switch self {
        case .task(let message, let error): Self.ofTask(message, error)
        case .update(let text): Self.ofUpdate(text)
        case .node(let text): Self.ofNode(text).map { Cause($0) }
        case .certificate(let text):
            text.hasPrefix("the authority could not validate ") && text.prefix { $0 != ":" }.hasSuffix(" by HTTP")
                ? Cause(CertificateCause.httpValidation) : nil
        case .transfer(let text): text == CauseText.sourceRemoved ? Cause(TransferCause.sourceRemoved) : nil
        case .refusal(let status, let text): Self.ofRefusal(status, text)
        case .start(let text): Self.ofStart(text.lowercased()).map { Cause($0) }
        }
    }

    /// The length of the end of a text that quotes a command or its output, for a text that does not state it. A task's
    /// error may be at the end of another message, so the words count anywhere.
    public static func quotedBytes(of text: String) -> Int {
        guard let words = CauseText.beforeQuotes.compactMap({ text.firstRange(of: $0)?.upperBound }).min(),
            let colon = text[words...].firstIndex(of: ":")
        else { return 0 }
        return text[colon...].utf8.count
    }

    private static let outOfSequence = "update out of sequence"

    private static let taskErrors: [(prefix: String, cause: TaskCause)] = [
        ("waiting until no task uses the former options of volume ", .volumeInUse),
        (CauseText.noCommand, .invalidSpec),
        (CauseText.postStart, .other),
        ("cannot pull ", .imageUnavailable),
        ("unhealthy container", .unhealthy),
        ("task: unhealthy container", .unhealthy),
        ("the task's container is gone from its node", .containerLost),
        ("stopped: its machine was shut down", .machineShutdown),
        ("stopped: no manager was heard of ", .managersUnreachable),
    ]

    private static func ofTask(_ message: String, _ error: String) -> Cause? {
        if error.isEmpty { return message.hasPrefix("waiting until ") ? Cause(TaskCause.awaitingListener) : nil }
        if let known = taskErrors.first(where: { error.hasPrefix($0.prefix) }) { return Cause(known.cause) }
        if error.hasPrefix("task: non-zero exit ") {
            return Cause(error.hasSuffix(": out of memory") ? TaskCause.outOfMemory : .nonZeroExit)
        }
        if error.hasPrefix("its volumes are on node ") {
            return Cause(TaskCause.volumeNodeUnavailable, subject: part(of: error, after: " node ", upTo: ",") ?? "")
        }
        if error.hasPrefix(CauseText.unclearPort.before), error.contains(CauseText.unclearPort.after) {
            return Cause(TaskCause.invalidSpec)
        }
        return message == "starting" && error.contains(CauseText.programNotFound) ? Cause(TaskCause.cannotExecute) : nil
    }

    private static func ofUpdate(_ text: String) -> Cause? {
        let task = part(of: text, after: "due to failure or early termination of task ", upTo: ":;")
        if text.trimmingPrefix("rollback completed: ").hasPrefix(CauseText.canaryTakenBack) {
            return Cause(UpdateCause.canaryTakenBack, subject: task ?? "")
        }
        return task.map { Cause(UpdateCause.taskFailed, subject: $0) }
    }

    private static func ofNode(_ text: String) -> NodeCause? {
        if text.contains(CauseText.certificateExpired) { return .certificateExpired }
        if text.hasPrefix("heartbeat failure") { return .heartbeatFailure }
        return text.contains(CauseText.sharedIdentity) ? .sharedIdentity : nil
    }

    private static func ofRefusal(_ status: Int, _ text: String) -> Cause? {
        if status == 404, text.hasPrefix("page not found") { return Cause(RefusalCause.unknownRoute) }
        if status == 409, text.contains(outOfSequence) { return Cause(RefusalCause.staleVersion) }
        if text.hasSuffix("is not down and can't be removed") { return Cause(RefusalCause.nodeNotDown) }
        if text.contains(CauseText.onOneManager) { return Cause(RefusalCause.imageOnOneManager) }
        return part(of: text, after: "No such container: ", upTo: "\n")
            .map { Cause(RefusalCause.noSuchContainer, subject: $0) }
    }

    private static func ofStart(_ text: String) -> StartCause? {
        if text.contains("no such file or directory") || text.contains("executable file not found") {
            return text.contains("chdir") ? .directoryMissing : .programMissing
        }
        return text.contains("permission denied") || text.contains("is a directory") ? .notExecutable : nil
    }

    /// - Parameter ends: the characters at which the part ends.
    private static func part(of text: String, after start: String, upTo ends: String) -> String? {
        text.firstRange(of: start).map { String(text[$0.upperBound...].prefix { !ends.contains($0) }) }
    }
}
