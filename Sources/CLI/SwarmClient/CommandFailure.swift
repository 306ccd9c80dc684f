package import ClusterModel

/// The error of a failed command.
package struct CommandFailure: Error, Hashable, CustomStringConvertible {
    package enum Status: Int32, Hashable {
        case refused = 1
        case notReached = 2
        case timedOut = 3
        case unreachable = 4
        case wrongUsage = 64
        /// As in `docker run`, where the other exit codes are the program's.
        case notStarted = 125
        case notExecutable = 126
        case programMissing = 127
    }

    package var status: Status
    /// One line per problem, followed by any steps to take.
    package var message: String
    /// The text that ArgumentParser prints for this error.
    package var description: String { message }
    /// The HTTP status, if the daemon rejected the request.
    package var httpStatus: Int?
    /// Nil from Docker's daemon and from a proxy.
    package var statedCause: Cause?
    /// Whether SSH has reached a node whose daemon is stopped or restarting.
    package var isDaemonSilent = false
    /// Whether a proxy that passes only some of the API's routes has rejected the request.
    package var isBlockedByProxy = false
    /// The requested names of services that the daemon does not know.
    package var missingServices: [String] = []
    /// Whether another command has overwritten this one's change, so that a rollback would undo the other's work.
    package var isOvertaken = false
    /// Whether a task waits for the user's choice of its data, which the message offers.
    package var awaitsChoice = false
    /// The causes, and the last lines and remedies, that the message lacks, because the command has shown them.
    package var (shownCauses, shownText) = ("", "")
    /// The message for a reader who has seen nothing else. Summaries take its first line.
    package var wholeMessage: String {
        let end = message.firstIndex(of: "\n") ?? message.endIndex
        return "\(message[..<end])\(shownCauses)\(message[end...])\(shownText)"
    }
    /// Whether the client has lost touch with a deployment that the leader may still execute.
    package var isLeftToLeader = false
    /// Whether a repository sends more than the limit, so that another attempt would fail too.
    package var isTooLarge: Bool = false
    /// Set if the daemon went away.
    package var disconnection: Disconnection?

    package init(_ message: String, status: Status = .refused) {
        self.status = status
        self.message = message
    }
}

extension CommandFailure {
    /// Whether the object changed between the read and the update.
    package var isStale: Bool { cause == .staleVersion }

    /// Whether the daemon lacks the route, as opposed to an object that the request names.
    package var isUnknownRoute: Bool { cause == .unknownRoute }

    /// Whether the daemon lacks an object that the request names.
    package var isMissing: Bool { httpStatus == 404 && !isUnknownRoute && !isBlockedByProxy }

    /// Whether the user lacks the right to the request.
    package var isForbidden: Bool { httpStatus == 403 && !isBlockedByProxy }

    /// Why the daemon refused the request.
    package var cause: RefusalCause? { refusalCause?.kind(RefusalCause.self) }
    package var causeSubject: String? { refusalCause?.subject }
    private var refusalCause: Cause? { statedCause ?? LegacyText.refusal(httpStatus: httpStatus ?? 0, message).cause }

    /// The message of any error.
    package static func text(of error: any Error) -> String {
        (error as? CommandFailure ?? CommandFailure(ofConnection: error))?.message ?? "\(error)"
    }
}
