// Programs decide by these causes, and people read the text beside them. The raw values are stored and are part of the
// API, so they cannot change. A new case needs no new format: older programs keep its name and read it as `other`.

/// Why a task waits or has ended.
public enum TaskCause: String, CauseKind {
    /// Other tasks still mount one of its volumes with the former options.
    case volumeInUse = "volume-in-use"
    /// Another task writes to one of its volumes, and is not stopping. The subject is the name of that task's service.
    /// Without a subject, the writer is a database server outside of the tasks.
    case volumeHasWriter = "volume-has-writer"
    /// The node with its volumes cannot take it. The subject is that node's hostname.
    case volumeNodeUnavailable = "volume-node-unavailable"
    /// The data that its slot ran on is missing or in doubt, so it waits, or its node refused to start it. The subject is
    /// the name of the volume.
    case volumeMissing = "volume-missing"
    /// Its slot's data is in a volume of another name, which is the subject. It waits for `volume use`.
    case volumeRenamed = "volume-renamed"
    /// Its program has yet to listen at a port.
    case awaitingListener = "awaiting-listener"
    /// Likewise, and its predecessor did listen: an update fails unless the port opens within the start period.
    case portClosed = "port-closed"
    /// Its program listens, but not where a route or its published ports lead. That holds nothing up; the message has the
    /// ports.
    case portUnused = "port-unused"
    /// Its program answers the readiness probe with a status that neither passes nor asks for patience.
    case wrongAnswer = "wrong-answer"
    /// Its program has yet to listen at a port that its image exposes. Only hooks and set-up services wait for that. The
    /// subject lists the ports, separated by commas.
    case portUnopened = "port-unopened"
    /// Its node has no room for it, because the files of the task that it is to replace fill the disk.
    case predecessorFillsDisk = "predecessor-fills-disk"
    /// Likewise, but the files are those of another task.
    case otherTaskFillsDisk = "other-task-fills-disk"

    /// The spec and the image do not describe a container that a node could create.
    case invalidSpec = "invalid-spec"
    /// The image lacks the program, the user or the working directory, or the program is not executable.
    case cannotExecute = "cannot-execute"
    case imageUnavailable = "image-unavailable"
    /// Its node lacks the source of a bind.
    case bindMissing = "bind-missing"
    /// The folder of one of its binds is, or may be, on a node that cannot take it. The subject is that node's hostname.
    case folderUnavailable = "folder-unavailable"
    case unhealthy
    case outOfMemory = "out-of-memory"
    case nonZeroExit = "non-zero-exit"
    /// Its program exited with 0 because a user stopped its container.
    case stopped
    /// It has writable data, and its node killed it at the end of its grace period.
    case graceExpired = "grace-expired"

    /// A restarted swarmd found neither the container nor its exit status, as after a power cut.
    case containerLost = "container-lost"
    case machineShutdown = "machine-shutdown"
    /// The node stopped the task because it had no contact to a manager.
    case managersUnreachable = "managers-unreachable"
    /// The task whose network a sidecar used has ended.
    case networkEnded = "network-ended"
    case other

    /// The subject of ``portClosed`` if clients reach no port of the task at all. With ``awaitingListener``, the leader has
    /// accepted that, and the task's update goes on.
    public static let nowhere = "nowhere"

    /// Whether every further task with the same spec and image fails too, on every node.
    public var isPermanent: Bool { [.invalidSpec, .cannotExecute].contains(self) }

    /// Whether the task ended because of its machine, which says nothing about its program.
    public var isMachineLoss: Bool { [.containerLost, .machineShutdown, .managersUnreachable].contains(self) }
}

/// The subjects of ``TaskCause/awaitingListener`` and ``TaskCause/portClosed`` with which a node has measured more than a
/// slow start.
public enum ListenerFault: String, Sendable {
    /// The program listens at the awaited port, but only at an address that clients do not reach.
    case loopback
    case otherPort = "other-port"
    /// It listens only at other ports that clients do not reach, as a debugger in a repair by hand may.
    case otherLocalPort = "other-local-port"
    /// The program answers its ``FirstAnswer`` request with a server error, or not in HTTP.
    case badAnswer = "bad-answer"
    /// It answers that request with 502, 503 or 504, as a program or its proxy may during a migration.
    case unavailable
    /// It keeps giving one of ``TaskFindings/refusals`` to that request, which its predecessor passes.
    case refusal
}

extension Cause {
    /// A task is unhealthy because its image cannot run the program of the health check.
    public static let missingCheck = Cause(TaskCause.unhealthy, subject: StartCause.programMissing.rawValue)

    public var awaitsListener: Bool {
        name == TaskCause.awaitingListener.rawValue || name == TaskCause.portClosed.rawValue
    }

    public var listenerFault: ListenerFault? { awaitsListener ? ListenerFault(rawValue: subject) : nil }
}

/// Why the leader paused an update or rolled it back. The subject, if any, is the id of the task that failed.
public enum UpdateCause: String, CauseKind {
    case taskFailed = "task-failed"
    case canaryTakenBack = "canary-taken-back"
    /// The service's version had not failed, but the deployment of its stack did.
    case deploymentUndone = "deployment-undone"
    case other
}

/// Why a node is down or needs attention.
public enum NodeCause: String, CauseKind {
    case heartbeatFailure = "heartbeat-failure"
    /// The node has announced an orderly shutdown, so it is expected back.
    case shutDown = "shut-down"
    /// A second machine with the node's identity is kept out.
    case sharedIdentity = "shared-identity"
    /// Never stored: the API derives it from the time.
    case certificateExpired = "certificate-expired"
    case other
}

/// Why the daemon warns about a service that it has accepted.
public enum WarningCause: String, CauseKind {
    case noVirtualIP = "no-virtual-ip"
    /// The update may complete although its new command listens nowhere. A client that waits for it sees whether it does.
    case listenerOptional = "listener-optional"
    /// A new task waits for `volume use`, because its volume has another name.
    case volumeRenamed = "volume-renamed"
    case other
}

/// Why the last attempt to get a certificate failed.
public enum CertificateCause: String, CauseKind {
    case httpValidation = "http-validation"
    case other
}

/// Why a transfer of volumes waits.
public enum TransferCause: String, CauseKind {
    /// The removed source may still run the tasks. The transfer's `since` is the time at which the leader noticed.
    case sourceRemoved = "source-removed"
    case other
}

/// Why the daemon refused a request.
public enum RefusalCause: String, CauseKind {
    case unknownRoute = "unknown-route"
    case staleVersion = "stale-version"
    /// The subject is the requested name.
    case noSuchContainer = "no-such-container"
    case nodeNotDown = "node-not-down"
    case imageOnOneManager = "image-on-one-manager"
    case other
}

/// Why the program of a plain container or an exec did not start.
public enum StartCause: String, CauseKind {
    case programMissing = "program-missing"
    case directoryMissing = "directory-missing"
    case notExecutable = "not-executable"
    case other
}
