import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives
import Synchronization

/// Records when the nodes received, started and stopped their tasks.
final class Score: Sendable {
    private struct State {
        var begin = Clock.now
        /// The time of each assignment, in seconds since the mark; ascending.
        var assigned: [Double] = []
        /// The times of the last start and the last exit, in seconds since the mark.
        var lastStart = 0.0
        var lastEnd = 0.0
        var started = 0
        var ended = 0
        /// The nodes that have begun a session.
        var reconnected: Set<Int> = []
        /// The bytes of assignments by node; nil unless they are counted.
        var bytes: [Int: Int]?
        var processorSeconds = ProcessTime.now
    }

    private let state = Mutex(State())

    func mark(at now: Instant, countsBytes: Bool) {
        state.withLock { state in
            state = State()
            state.begin = now
            if countsBytes { state.bytes = [:] }
        }
    }

    func onMessage(_ message: AssignmentMessage, to node: Int) {
        state.withLock { state in
            if message.kind == .complete, message.isLast { state.reconnected.insert(node) }
            state.bytes?[node, default: 0] += message.serialized().count
        }
    }

    func onAssigned(_ count: Int) {
        if count == 0 { return }
        state.withLock { state in
            state.assigned += [Double](repeating: (Clock.now - state.begin).seconds, count: count)
        }
    }

    func onStarted(at now: Instant) {
        state.withLock { state in
            state.started += 1
            state.lastStart = (now - state.begin).seconds
        }
    }

    func onEnded(at now: Instant) {
        state.withLock { state in
            state.ended += 1
            state.lastEnd = (now - state.begin).seconds
        }
    }

    /// The results since the mark. `curve_s` lists when each tenth of the tasks had been assigned.
    func json(sessions: Int, running: Int, runningOfFirst: Int) -> String {
        let state = state.withLock { $0 }
        let times = state.assigned
        let bytes = (state.bytes ?? [:]).values.sorted()
        func share(_ part: Double) -> String {
            times.isEmpty ? "null" : rounded(times[min(times.count - 1, Int(part * Double(times.count)))])
        }
        let curve = (1...10).map { tenth in
            times.isEmpty ? "null" : rounded(times[max(0, times.count * tenth / 10 - 1)])
        }
        return "{"
            + [
                "\"sessions\":\(sessions)", "\"assigned\":\(times.count)", "\"started\":\(state.started)",
                "\"ended\":\(state.ended)", "\"running\":\(running)", "\"running_of_first\":\(runningOfFirst)",
                "\"p50_s\":\(share(0.5))", "\"p99_s\":\(share(0.99))",
                "\"last_s\":\(times.last.map(rounded) ?? "null")", "\"last_start_s\":\(rounded(state.lastStart))",
                "\"last_end_s\":\(rounded(state.lastEnd))", "\"curve_s\":[\(curve.joined(separator: ","))]",
                "\"reconnected\":\(state.reconnected.count)", "\"receivers\":\(bytes.count)",
                "\"median_bytes\":\(bytes.isEmpty ? 0 : bytes[bytes.count / 2])", "\"most_bytes\":\(bytes.last ?? 0)",
                "\"cpu_s\":\(rounded(ProcessTime.now - state.processorSeconds))",
            ].joined(separator: ",") + "}"
    }
}

func rounded(_ value: Double) -> String { "\((value * 1000).rounded() / 1000)" }

extension Duration {
    var seconds: Double { Double(components.seconds) + Double(components.attoseconds) / 1e18 }
}

/// CPU time of this process, in seconds.
enum ProcessTime {
    static var now: Double {
        var time = timespec()
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }
}
