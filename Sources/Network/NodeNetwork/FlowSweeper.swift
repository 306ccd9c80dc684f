import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// Deletes conntrack flows that still point to tasks that no longer serve. It has its own thread, because the kernel
/// takes a few tenths of a second to list several hundred thousand flows.
final class FlowSweeper: Sendable {
    private struct State {
        var wanted = PortTable()
        /// The upcoming port table. The rules change before `wanted` does.
        var announced = PortTable()
        /// The port table of the last sweep. Nil before the first sweep, because tasks may have exited before this
        /// daemon run.
        var swept: PortTable?
        var isSweeping = false
        var failure: String?
    }

    private let thread: NamespaceThread
    private let namespace: SharedDescriptor
    private let state = Mutex(State())

    init(namespace: SharedDescriptor) throws {
        self.namespace = namespace
        thread = try NamespaceThread()
        try thread.start(name: "flows")
    }

    deinit { thread.stop() }

    /// The error of the last sweep. The sweep is retried with the next repair.
    var failure: String? { state.withLock { $0.failure } }

    /// Call before the rules change.
    func announce(_ ports: PortTable) { state.withLock { $0.announced = ports } }

    /// Call whenever the rules match `ports`. Returns at once.
    func follow(_ ports: PortTable) {
        let begins = state.withLock { state in
            state.wanted = ports
            if state.isSweeping || state.swept == ports { return false }
            state.isSweeping = true
            return true
        }
        if begins { _ = thread.give { self.work() } }
    }

    private func work() {
        while let (wanted, swept) = next() {
            // Give connections that were just opened to a removed target time to be answered. The sweep takes those
            // that are still unanswered as failed.
            usleep(NetworkLimits.sweepDelayMicroseconds)
            do {
                try thread.inside(namespace) { try sweep(wanted, former: swept, Redirections.node) }
                try sweep(wanted, former: swept, Redirections.host)
                state.withLock { ($0.swept, $0.failure) = (wanted, nil) }
            } catch {
                state.withLock { state in
                    state.failure = "clients of tasks that have gone may still be led to them: \(error)"
                    state.isSweeping = false
                }
                return
            }
        }
    }

    private func next() -> (wanted: PortTable, swept: PortTable?)? {
        state.withLock { state in
            if state.wanted != state.swept { return (state.wanted, state.swept) }
            state.isSweeping = false
            return nil
        }
    }

    /// Sweeps the calling thread's namespace. `redirections` gives that namespace's rules for a port table.
    private func sweep(
        _ wanted: PortTable, former: PortTable?, _ redirections: (PortTable) -> Redirections
    ) throws {
        let (now, before) = (redirections(wanted), former.map(redirections))
        if let before, !now.strand(flowsOf: before) { return }
        // TCP connections may be numerous, and need sweeping only when a task has ended or a node is lost.
        let transports = [TrackedFlow.udp] + (now.strandConnections(of: before) ? [TrackedFlow.tcp] : [])
        do throws(Errno) {
            var links = try NetlinkSocket()
            let local = Set(try links.addresses().map(\.address))
            var flows = try NetlinkSocket(.netfilter)
            let stale = try flows.openFlows(of: transports, areFew: FlowTracking.areFew) {
                now.isStale($0, local: local)
            }
            // Spare the flows of targets that were added in the meantime.
            let later = state.withLock { [$0.wanted, $0.announced] }.map(redirections)
            try flows.forget(stale.filter { entry in later.allSatisfy { $0.isStale(entry.flow, local: local) } })
        } catch {
            throw Failure(.internal, "reading the kernel's table of flows (module nf_conntrack_netlink)", cause: error)
        }
    }
}
