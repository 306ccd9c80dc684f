import AgentCore
package import ClusterModel
import LaunchProtocol
package import Primitives

/// An error in preparing or starting a task, with the cause that the task's status gets.
package struct TaskFailure: Error, CustomStringConvertible {
    package let cause: TaskCause
    package let subject: String
    package let failure: Failure
    /// The end of the description that quotes a command or its output.
    package private(set) var quote = ""

    /// An error that already has a cause keeps it.
    package init(_ error: any Error, _ cause: TaskCause = .other, subject: String = "") {
        self.subject = (error as? TaskFailure)?.subject ?? subject
        self.cause = (error as? TaskFailure)?.cause ?? cause
        failure = (error as? TaskFailure)?.failure ?? Failure(wrapping: error)
        quote = (error as? TaskFailure)?.quote ?? ""
        if let launch = error as? LaunchFailure, launch.stage == "exec" {
            quote = String(description.dropFirst(launch.stage.count))
        }
    }

    /// - Parameter fault: the hook's command and its output.
    package init(ofStartHook fault: String, prefix: String = CauseText.postStart) {
        self.init(Failure(.failedPrecondition, prefix + fault))
        quote = ": " + fault
    }

    package var description: String { failure.description }

    /// Runs a step that depends on the spec and the image alone.
    package static func checkingSpec<Value>(_ step: () throws -> Value) throws -> Value {
        do { return try step() } catch { throw TaskFailure(error, .invalidSpec) }
    }
}

extension Failure {
    package init(wrapping error: any Error) {
        self = error as? Failure ?? Failure(error is LaunchFailure ? .failedPrecondition : .internal, "\(error)")
    }
}
