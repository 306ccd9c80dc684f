import Glibc
import LaunchProtocol
import LinuxSystem

/// The terminal of the container's program, from the container's own devpts.
final class StageTerminal {
    let ends: PseudoTerminal

    /// Opens the terminal; call before any user mount. Returns nil if the program has no terminal.
    ///
    /// - Parameter isConsole: also mount it at /dev/console. False for a /dev bound from the host, to which the mount
    ///   could propagate.
    init?(
        for streams: StandardStreams, in root: borrowing AnchoredFolder, isConsole: Bool
    ) throws(LaunchFailure) {
        guard case .terminal(let size, _) = streams else { return nil }
        ends = try during("open a terminal") { () throws(Errno) in
            let ends = try PseudoTerminal(in: try root.open("/dev/pts", File.pathOnly | O_DIRECTORY))
            if let size { try Terminal.resize(ends.master, columns: size.columns, rows: size.rows) }
            return ends
        }
        guard isConsole else { return }
        try during("mount", "/dev/console") { () throws(Errno) in
            let console = try DetachedMount(copyOf: ends.terminal, isRecursive: false)
            try console.attach(to: try root.createFile("/dev/console", mode: 0o600))
        }
    }
}
