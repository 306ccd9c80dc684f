import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// Maintains the rules in containers' namespaces that translate virtual IPs to tasks, and deletes flows to tasks that
/// no longer serve.
final class ServiceTranslator: Sendable {
    private struct Container {
        var namespace: SharedDescriptor
        var wanted: VirtualIPTable
        /// The rules in the kernel. Nil if unknown: after a daemon restart, a failed write or an external change.
        var rules: VirtualIPRules?
        /// Messages about rules that were removed externally, kept until they are rewritten.
        var missing: [String] = []
        var failure: String?
        /// The union of the former tables that existing flows may still follow. Nil if no sweep is due.
        var unswept: VirtualIPTable?
        var sweepFailure: String?
        /// The fallback that was last written; nil if there is none, or if it is unknown.
        var fallback: HostNameFallback?
    }

    private struct State {
        var containers: [TaskID: Container] = [:]
        /// The ruleset generation of each container's namespace when our rules were last correct. Any other value means
        /// an external change.
        var generations: [TaskID: UInt32] = [:]
        /// Messages about externally removed rules that were restored.
        var repaired: [String] = []
        /// Created on the first sweep.
        var sweeper: NamespaceThread?
        var isSweeping = false
    }

    /// Reads the generation of the rules in the namespace in which it was made.
    private final class GenerationReader {
        private var socket: NetlinkSocket

        init() throws(Errno) { socket = try NetlinkSocket(.netfilter) }

        func read() -> UInt32? { try? socket.rulesGeneration() }
    }

    private let state = Mutex(State())

    deinit { state.withLock { $0.sweeper?.stop() } }

    /// Registers a new or restarted container, which has no rules yet.
    func add(_ task: TaskID, _ namespace: SharedDescriptor) {
        state.withLock { state in
            state.containers[task] = Container(
                namespace: namespace, wanted: VirtualIPTable(), rules: VirtualIPRules())
            state.generations[task] = NetworkLimits.firstRulesGeneration
        }
    }

    /// Forgets a container, which releases its namespace.
    func remove(_ task: TaskID) {
        state.withLock { state in
            state.containers[task] = nil
            state.generations[task] = nil
        }
    }

    /// Forgets the containers that have exited since they were added.
    func forget(besides wanted: [TaskID: VirtualIPTable]) {
        state.withLock { state in
            for task in Array(state.containers.keys) where wanted[task] == nil { state.containers[task] = nil }
        }
    }

    /// Writes the rules that differ. Called on the network thread. A failure affects only that container, and is
    /// retried with the next repair.
    func follow(
        _ wanted: [TaskID: VirtualIPTable], _ namespaces: [TaskID: SharedDescriptor], _ thread: NamespaceThread
    ) {
        // Closing a reader waits for the kernel's cleanup in its namespace. Closed at the end, all wait together.
        var readers: [GenerationReader?] = []
        defer { withExtendedLifetime(readers) {} }
        for (task, table) in wanted.sorted(by: { $0.key < $1.key }) {
            guard let namespace = namespaces[task] else { continue }
            let applied = state.withLock { state in
                var container = state.containers[task] ?? Container(namespace: namespace, wanted: table)
                container.wanted = table
                state.containers[task] = container
                return container.rules
            }
            if applied?.table == table { continue }
            let reader: GenerationReader? = try? thread.inside(namespace) { try GenerationReader() }
            readers.append(reader)
            let written = Result {
                try changeRules(of: task, reader, ofNames: false) {
                    try write(table, after: applied, in: namespace, thread)
                }
            }
            state.withLock { state in
                state.containers[task]?.rules = try? written.get()
                if case .failure(let error) = written {
                    state.containers[task]?.failure = "\(error)"
                    return
                }
                state.containers[task]?.failure = nil
                state.repaired += state.containers[task]?.missing ?? []
                state.containers[task]?.missing = []
                // Sweep if the previous rules are unknown, because tasks may have exited while no daemon was running.
                let mayStrand = applied.map { table.strands(flowsOf: $0.table) } ?? !table.isEmpty
                guard mayStrand else { return }
                var unswept = state.containers[task]?.unswept ?? VirtualIPTable()
                unswept.merge(applied?.table ?? VirtualIPTable())
                state.containers[task]?.unswept = unswept
            }
        }
        beginSweeping()
    }

    /// Writes the fallbacks that differ, after ``follow(_:_:_:)``. Called on the network thread.
    ///
    /// - Parameter report: gets a failure. It is not retried, because a kernel without `nft_socket` serves all other
    ///   programs well.
    func follow(fallbacks: [TaskID: HostNameFallback], _ thread: NamespaceThread, report: (String) -> Void) {
        for (task, fallback) in fallbacks {
            guard let container = state.withLock({ $0.containers[task] }), container.fallback != fallback
            else { continue }
            state.withLock { $0.containers[task]?.fallback = fallback }
            do {
                try changeRules(of: task, in: container.namespace, thread) {
                    try thread.inside(container.namespace) { try Firewall.apply(fallback.ruleset) }
                }
            } catch {
                report(
                    "task \(task) has to listen at 0.0.0.0, not at its host name: \(error); "
                        + "the kernel needs CONFIG_NFT_SOCKET")
            }
        }
    }

    /// Writes only the differences, or all rules if those in the kernel are unknown or not as expected.
    private func write(
        _ table: VirtualIPTable, after applied: VirtualIPRules?, in namespace: SharedDescriptor,
        _ thread: NamespaceThread
    ) throws -> VirtualIPRules {
        func apply(_ commands: String) throws {
            try thread.inside(namespace) {
                try Firewall.applyWithoutCleanup(commands)
                FlowTracking.adapt()
            }
        }
        if var rules = applied {
            let commands = rules.follow(table)
            if commands.isEmpty { return rules }
            // The update is rejected if the rules were changed externally.
            if (try? apply(commands)) != nil { return rules }
        }
        let (rules, commands) = VirtualIPRules.written(for: table)
        try apply(commands)
        return rules
    }

    /// Messages about missing rules and failures. Called on the network thread. Removed rules are restored by the next
    /// repair.
    ///
    /// - Parameter named: the containers that have DNS rules.
    func differences(_ thread: NamespaceThread, named: Set<TaskID>) -> [String] {
        let containers = state.withLock { $0.containers }.sorted { $0.key < $1.key }
        return containers.compactMap(\.value.sweepFailure)
            + containers.flatMap { task, container -> [String] in
                if let failure = container.failure {
                    return ["task \(task) may not reach services by virtual IPs: \(failure)"]
                }
                let isNamed = named.contains(task)
                return damagedTables(of: task, in: container.namespace, isNamed: isNamed, container.rules, thread)
                    .map { ServiceTranslator.missingRules(of: task, in: $0) }
            }
    }

    // MARK: External changes

    func isCurrent(_ generation: UInt32, of task: TaskID) -> Bool {
        state.withLock { $0.generations[task] == generation }
    }

    private func noteChange(of task: TaskID, from before: UInt32?, to after: UInt32?, ofNames: Bool) {
        state.withLock { state in
            // The new generation counts as correct if the previous one did, or if this change wrote the DNS rules and
            // the virtual IP rules are about to be rewritten anyway.
            let isAll = ofNames && state.containers[task]?.rules == nil
            if isAll || state.generations[task] == before { state.generations[task] = after }
        }
    }

    /// Nil if the rules in the kernel are unknown.
    func rules(of task: TaskID) -> VirtualIPRules? { state.withLock { $0.containers[task]?.rules } }

    /// Records that the DNS rules are restored, and that the virtual IP rules have to be rewritten.
    ///
    /// - Parameter damaged: the tables from which rules were removed externally.
    private func markForRewrite(_ task: TaskID, _ generation: UInt32?, _ damaged: [String]) {
        state.withLock { state in
            state.generations[task] = generation
            state.containers[task]?.rules = nil
            state.containers[task]?.fallback = nil
            for table in damaged {
                let difference = ServiceTranslator.missingRules(of: task, in: table)
                if table == NetworkLimits.containerTable {
                    state.repaired.append(difference)
                } else {
                    state.containers[task]?.missing.append(difference)
                }
            }
        }
    }

    /// Messages about the rules that were restored since the last call.
    func takeRepaired() -> [String] {
        state.withLock { state in
            defer { state.repaired = [] }
            return state.repaired
        }
    }

    // MARK: Flows

    /// Starts deleting stale flows. NAT rules see only the first packet of a flow, so a client that keeps its port or
    /// connection would keep sending to a removed task.
    private func beginSweeping() {
        let begins = state.withLock { state in
            if state.isSweeping || !state.containers.values.contains(where: { $0.unswept != nil }) { return false }
            state.isSweeping = true
            return true
        }
        guard begins else { return }
        do {
            let thread = try sweeper()
            _ = thread.give { [self] in sweepAll(thread) }
        } catch { state.withLock { $0.isSweeping = false } }
    }

    private func sweeper() throws -> NamespaceThread {
        if let present = state.withLock({ $0.sweeper }) { return present }
        let made = try NamespaceThread()
        try made.start(name: "services")
        state.withLock { $0.sweeper = made }
        return made
    }

    private func sweepAll(_ thread: NamespaceThread) {
        while true {
            let due = state.withLock { state in
                let due = state.containers.filter { $0.value.unswept != nil }
                for task in due.keys { state.containers[task]?.unswept = nil }
                if due.isEmpty { state.isSweeping = false }
                return due
            }
            if due.isEmpty { return }
            // Give connections that were just opened to a removed task time to be answered.
            usleep(NetworkLimits.sweepDelayMicroseconds)
            for (task, container) in due.sorted(by: { $0.key < $1.key }) {
                var failure: String?
                do {
                    try thread.inside(container.namespace) { try sweep(task, container) }
                } catch { failure = "task \(task) may still send to tasks that have gone: \(error)" }
                state.withLock { [failure] in $0.containers[task]?.sweepFailure = failure }
            }
        }
    }

    private func sweep(_ task: TaskID, _ container: Container) throws {
        // Each dump walks the table of the whole machine, even for an idle container.
        if FlowTracking.isEmpty { return }
        let former = container.unswept ?? VirtualIPTable()
        var flows = try NetlinkSocket(.netfilter)
        // TCP connections may be numerous, and need sweeping only when a task has exited.
        let connections = container.wanted.hasEnded(containersOf: former) ? [TrackedFlow.tcp] : []
        let areFew: Bool = FlowTracking.areFew
        var stale = try flows.openFlows(of: [TrackedFlow.udp, TrackedFlow.icmp] + connections, areFew: areFew) {
            container.wanted.isStale($0, former: former)
        }
        let subnets = container.wanted.dualSubnets.union(former.dualSubnets)
        if !subnets.isEmpty {
            stale += try flows.openFlows(
                of: [TrackedFlow.udp, TrackedFlow.icmpv6] + connections, in: Array(subnets), areFew: areFew
            ) {
                container.wanted.isStale($0, former: former)
            }
        }
        // Spare the flows of tasks that were added in the meantime.
        let now = state.withLock { $0.containers[task]?.wanted } ?? container.wanted
        try flows.forget(stale.filter { now.isStale($0.flow, former: former) })
    }
}

/// Repairs rules that a container's program has removed from its own namespace. Many firewall scripts start with `nft
/// flush ruleset`.
extension ServiceTranslator {
    /// Runs `change` and records the new ruleset generation, unless that would hide an earlier external change. Called
    /// on the network thread.
    ///
    /// - Parameter ofNames: whether the change writes all DNS rules.
    func changeRules<Result>(
        of task: TaskID, in namespace: SharedDescriptor, _ thread: NamespaceThread, ofNames: Bool = false,
        _ change: () throws -> Result
    ) throws -> Result {
        let reader: GenerationReader? = try? thread.inside(namespace) { try GenerationReader() }
        return try changeRules(of: task, reader, ofNames: ofNames, change)
    }

    private func changeRules<Result>(
        of task: TaskID, _ reader: GenerationReader?, ofNames: Bool, _ change: () throws -> Result
    ) throws -> Result {
        let before: UInt32? = reader?.read()
        let result = try change()
        noteChange(of: task, from: before, to: reader?.read(), ofNames: ofNames)
        return result
    }

    /// After an external change, rewrites the DNS rules, and has the next ``follow(_:_:_:)`` rewrite the virtual IP
    /// rules. Called on the network thread.
    ///
    /// - Parameter resolvers: for each container, the sockets that its port 53 is redirected to.
    func renew(
        _ namespaces: [TaskID: SharedDescriptor], _ resolvers: [TaskID: [SharedDescriptor]], _ thread: NamespaceThread
    ) {
        for (task, sockets) in resolvers.sorted(by: { $0.key < $1.key }) {
            guard let namespace = namespaces[task], let found = generation(in: namespace, thread),
                !isCurrent(found, of: task)
            else { continue }
            let damaged = damagedTables(of: task, in: namespace, isNamed: true, rules(of: task), thread)
            // A failure is retried with the next repair.
            guard (try? thread.inside(namespace) { try KernelNetwork.redirectDNS(to: sockets) }) != nil else {
                continue
            }
            markForRewrite(task, generation(in: namespace, thread), damaged)
        }
    }

    /// The tables in a container's namespace that are missing, or lack some of our rules. Called on the network thread.
    ///
    /// - Parameters:
    ///   - isNamed: whether the container has DNS rules.
    ///   - rules: its virtual IP rules.
    private func damagedTables(
        of task: TaskID, in namespace: SharedDescriptor, isNamed: Bool, _ rules: VirtualIPRules?,
        _ thread: NamespaceThread
    ) -> [String] {
        // If the ruleset generation is unchanged, there is no need to read the rules.
        if let found = generation(in: namespace, thread), isCurrent(found, of: task) { return [] }
        let services = rules?.table ?? VirtualIPTable()
        let tables = (isNamed ? [NetworkLimits.containerTable] : []) + services.families.map(\.servicesTable)
        // Only counts are compared, so the port numbers do not matter.
        let written = Rulesets.container(udp: 0, tcp: 0) + VirtualIPRules.written(for: services).commands
        let damaged = try? thread.inside(namespace) {
            tables.filter { table in
                guard let listing = Firewall.listing(of: table) else { return true }
                return TableContents(listing: listing).lacks(TableContents(commands: written, table: table))
            }
        }
        return damaged ?? []
    }

    static func missingRules(of task: TaskID, in table: String) -> String {
        "the rules of task \(task) in table \(table) are missing"
    }

    private func generation(in namespace: SharedDescriptor, _ thread: NamespaceThread) -> UInt32? {
        try? thread.inside(namespace) { try Firewall.generation() }
    }
}
