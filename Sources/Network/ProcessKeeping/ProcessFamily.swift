import Glibc
package import LinuxSystem
import Primitives

/// A keeper, its children, and the members of its process group. Finding them reads all of /proc.
package struct ProcessFamily {
    private let keeper: Int32
    private let members: [ProcessIdentity]

    package init(keeper: Int32) {
        self.keeper = keeper
        members = ProcessFamily.samples(in: "/proc")
            .filter { $0.key == keeper || $0.value.parent == keeper || $0.value.group == keeper }
            .keys.compactMap { try? ProcessIdentity(ofProcess: $0) }
    }

    package var threads: [Int32: ThreadSample] {
        var all: [Int32: ThreadSample] = [:]
        for member in members { all.merge(ProcessFamily.samples(in: "/proc/\(member.pid)/task")) { $1 } }
        return all
    }

    /// Whether a thread computes or waits for the machine, and none is stopped.
    private var isBusy: Bool {
        let states = threads.values.map(\.state)
        return !states.contains(.stopped) && states.contains { $0 != .sleeping }
    }

    /// Repeats a call on a process's socket that times out, as long as the process is only slow.
    package static func awaiting<Value>(_ pid: Int32?, _ call: () throws(Errno) -> Value) throws(Errno) -> Value {
        for _ in 1..<KeptProcess.attemptsWhileBusy {
            do throws(Errno) { return try call() } catch {
                guard error == .tryAgain, let pid, ProcessFamily(keeper: pid).isBusy else { throw error }
            }
        }
        return try call()
    }

    package func killAllExceptKeeper() {
        for member in members where member.pid != keeper { try? member.send(SIGKILL) }
    }

    private static func samples(in folder: String) -> [Int32: ThreadSample] {
        var found: [Int32: ThreadSample] = [:]
        for name in (try? File.names(in: folder)) ?? [] {
            guard let id = Int32(name), let line = try? File.readText("\(folder)/\(name)/stat") else { continue }
            found[id] = ThreadSample(stat: line)
        }
        return found
    }
}
