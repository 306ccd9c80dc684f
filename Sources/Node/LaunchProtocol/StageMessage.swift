public import Primitives

/// The messages between the supervisor and the process that becomes the container's (or an exec's) program.
///
///     supervisor                stage
///         |  clone3               |
///         |---------------------->|  namespaces, mounts, root
///         |<------ entered -------|  after joining an existing pid namespace: the stage continues as this pid
///         |<------ mounted -------|  with hooks, before the root is changed
///         |------- proceed ------>|  the supervisor has run the hooks of the node's namespaces
///         |<------- ready --------|  with both ends of the terminal, if it has one
///         |  (the daemon wires the network)
///         |-------- start ------->|  user, capabilities, seccomp, exec
///         |<------- failed -------|  at any point, instead
///         |<---- end of stream ---|  exec has closed the socket: the program runs
///
/// An exec's stage sends `terminal` if it opened one, and does not wait for `start`.
public enum StageMessage: Hashable, Sendable, LaunchCodable {
    case ready
    case start
    case failed(LaunchFailure)
    /// The stage forked, because entering a pid namespace affects only children. The new process is the supervisor's
    /// child, and `pid` is valid in the supervisor's namespace.
    case entered(pid: Int32)
    /// Carries the terminal's master side.
    case terminal
    case mounted
    case proceed

    private enum Tag: UInt8 {
        case ready = 1
        case start = 2
        case failed = 3
        case entered = 4
        case terminal = 5
        case mounted = 6
        case proceed = 7
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .ready: writer.write(Tag.ready.rawValue)
        case .start: writer.write(Tag.start.rawValue)
        case .failed(let failure):
            writer.write(Tag.failed.rawValue)
            failure.write(to: &writer)
        case .entered(let pid):
            writer.write(Tag.entered.rawValue)
            writer.write(pid)
        case .terminal: writer.write(Tag.terminal.rawValue)
        case .mounted: writer.write(Tag.mounted.rawValue)
        case .proceed: writer.write(Tag.proceed.rawValue)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.readCase(Tag.self) {
        case .ready: self = .ready
        case .start: self = .start
        case .failed: self = .failed(try LaunchFailure(from: &reader))
        case .entered: self = .entered(pid: try reader.readInt32())
        case .terminal: self = .terminal
        case .mounted: self = .mounted
        case .proceed: self = .proceed
        }
    }
}
