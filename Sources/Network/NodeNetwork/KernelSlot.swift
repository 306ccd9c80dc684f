import ClusterModel
import LinuxSystem
import Synchronization

/// Holds the ``KernelNetwork``, which exists only while it is needed: a host without containers or a cluster is left
/// unchanged. `open` and `remove` must run on the network thread.
final class KernelSlot: Sendable {
    private let folder: String
    private let thread: NamespaceThread
    private let process: NetworkProcess
    private let kernel = Mutex<KernelNetwork?>(nil)
    private let hostRules = Mutex(RulesetWatch())

    init(folder: String, thread: NamespaceThread, process: NetworkProcess) {
        self.folder = folder
        self.thread = thread
        self.process = process
    }

    var isOpen: Bool { kernel.withLock { $0 != nil } }

    /// The repairs since the network was last set up.
    var repairs: [NetworkRepair] {
        kernel.withLock { $0 }.map { present in present.repairs.withLock { $0.log.repairs } } ?? []
    }

    var unguardedPorts: [UnguardedPorts] {
        kernel.withLock { $0 }.map { present in present.unguardedPorts.withLock { $0 } } ?? []
    }

    var takenPorts: [TakenPort] {
        kernel.withLock { $0 }.flatMap { present in present.hostPorts.withLock { $0?.taken } } ?? []
    }

    /// Reopens the namespace of an earlier run, or creates one with its link to the host.
    func open() throws -> KernelNetwork {
        if let present = kernel.withLock({ $0 }) { return present }
        let made = try KernelNetwork(folder: folder, thread: thread, process: process)
        try made.connect()
        kernel.withLock { $0 = made }
        return made
    }

    /// Removes the whole setup, including one left by an earlier run.
    func remove() throws {
        guard isOpen || NodeNamespace.isLeft(in: folder) else { return }
        let present = try kernel.withLock { $0 } ?? KernelNetwork(folder: folder, thread: thread, process: process)
        try present.removeAll()
        kernel.withLock { $0 = nil }
    }

    /// Releases the setup without changing the kernel's state.
    func close() { kernel.withLock { $0 = nil } }

    /// Returns when the next repair is due: after the repair interval, or when the host's forwarding setting changes.
    func waitUntilDue() async {
        for _ in 0..<NetworkLimits.repairSeconds / NetworkLimits.routerPollSeconds {
            try? await PollTimer.wait(.seconds(NetworkLimits.routerPollSeconds))
            if Task.isCancelled { return }
            guard let present = kernel.withLock({ $0 }) else { continue }
            if present.hasForwardingChanged { return }
            // The next repair retries after an error, and `network check` reports what is missing.
            try? await thread.run { try self.followHostRules() }
        }
    }

    /// Restores the accept rules that a reload of the host's firewall has removed, without waiting for the next repair.
    func followHostRules(isUrgent: Bool = false) throws {
        guard let present = kernel.withLock({ $0 }) else { return }
        let generation = try Firewall.generation()
        if hostRules.withLock({ $0.hasSettled(at: generation, isUrgent: isUrgent) }) {
            try present.followHostFirewall()
        }
    }
}
