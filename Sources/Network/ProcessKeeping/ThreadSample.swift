/// A thread's line in /proc (proc_pid_stat(5)). A process has the line of its first thread.
package struct ThreadSample: Hashable, Sendable {
    package enum State: Hashable, Sendable {
        /// Running, or waiting for a CPU.
        case runnable
        case sleeping
        /// Waiting for a disk, for memory, or for a lock of the kernel.
        case uninterruptible
        /// Stopped by a signal or a debugger.
        case stopped
    }

    package var state: State
    var parent: Int32 = 0
    var group: Int32 = 0
    var majorFaults: Int64 = 0
    var cpuMilliseconds: Int64 = 0
}

extension ThreadSample {
    /// USER_HZ is 100 on x86-64 and arm64.
    private static let tickMilliseconds: Int64 = 10

    /// Nil for a thread that has exited, or a malformed line.
    init?(stat line: String) {
        // The name before the fields may contain spaces and parentheses.
        guard let bracket = line.lastIndex(of: ")") else { return nil }
        let fields = line[bracket...].dropFirst().split(separator: " ")
        guard fields.count > 12, let parent = Int32(fields[1]), let group = Int32(fields[2]),
            let faults = Int64(fields[9]), let user = Int64(fields[11]), let system = Int64(fields[12])
        else { return nil }
        let state: State
        switch fields[0] {
        case "Z", "X": return nil
        case "R": state = .runnable
        case "S": state = .sleeping
        case "T", "t": state = .stopped
        default: state = .uninterruptible
        }
        self.init(
            state: state, parent: parent, group: group, majorFaults: faults,
            cpuMilliseconds: (user &+ system) &* ThreadSample.tickMilliseconds)
    }
}
