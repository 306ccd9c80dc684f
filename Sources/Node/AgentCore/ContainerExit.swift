public import ClusterModel
public import Primitives

/// The exit status of a task's container or a plain container.
public struct ContainerExit: Hashable, Sendable {
    /// 0 to 255; 128 + n after signal n.
    public var code: Int32
    /// Why the container could not start, or why its exit status is unknown; empty if it ran and exited.
    public var error: String
    public var wasOutOfMemory: Bool
    /// Nil if the start was already observed, or the container never ran.
    public var startedAt: Timestamp?
    public var finishedAt: Timestamp
    /// Whether it exited with 0 because the machine's shutdown told it to, so that its work is not complete.
    public var wasShutDown = false
    /// Whether swarmd had sent it a signal to stop.
    public var wasToldToStop = false
    /// Whether swarmd killed it because it had not exited within its grace period.
    public var outlastedGrace = false
    /// Whether it has left files in its ``TaskRecord/importFolders``.
    public var leftPartialImport: Bool = false

    public init(
        code: Int32, error: String = "", wasOutOfMemory: Bool = false, startedAt: Timestamp? = nil,
        finishedAt: Timestamp
    ) {
        self.code = code
        self.error = error
        self.wasOutOfMemory = wasOutOfMemory
        self.startedAt = startedAt
        self.finishedAt = finishedAt
    }

    /// The exit code used when the exit was not observed, as in Docker.
    public static let unknownCode: Int32 = 255
    /// The exit code after SIGKILL.
    static let killedCode: Int32 = 137
}

/// The state in which a restarted daemon finds a container.
public enum RestoredContainer: Hashable, Sendable {
    /// - Parameter since: the start time; nil if the caller does not need it.
    case running(ContainerStatus, since: Timestamp? = nil)
    case exited(ContainerExit)
    /// Created but never started; it has been ended.
    case unstarted
    case none

    /// Treats a container that ended before its start was requested as unstarted, so that its task is prepared again
    /// instead of failing. A restarted daemon itself kills the containers that it finds half created.
    public func ignoringExitBeforeStart(in phase: TaskRecord.Phase) -> RestoredContainer {
        guard case .exited(let exit) = self, exit.startedAt == nil else { return self }
        switch phase {
        case .accepted, .preparing, .prepared: return .unstarted
        case .starting: return exit.error.isEmpty ? .unstarted : self
        case .running, .draining, .stopping, .ended, .removing: return self
        }
    }
}
