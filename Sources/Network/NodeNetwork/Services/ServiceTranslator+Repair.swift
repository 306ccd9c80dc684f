import ClusterModel
import LinuxSystem
import Primitives

/// Repairs rules that a container's program has removed from its own namespace. Many firewall scripts start with `nft
/// flush ruleset`.
extension ServiceTranslator {
    /// Performs one of our changes, keeping track of whether an external change preceded it. Called on the network
    /// thread.
    ///
    /// - Parameter ofNames: whether the change writes all DNS rules.
    func changeRules<Result>(
        of task: TaskID, in namespace: SharedDescriptor, _ thread: NamespaceThread, ofNames: Bool = false,
        _ change: () throws -> Result
    ) throws -> Result {
        let before = generation(in: namespace, thread)
        let result = try change()
        let after = generation(in: namespace, thread)
        noteChange(of: task, from: before, to: after, ofNames: ofNames)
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
            guard (try? thread.inside(namespace) { try KernelNetwork.redirectDNS(to: sockets) }) != nil else { continue }
            markForRewrite(task, generation(in: namespace, thread), damaged)
        }
    }

    /// The tables in a container's namespace that are missing, or lack some of our rules. Called on the network thread.
    ///
    /// - Parameters:
    ///   - isNamed: whether the container has DNS rules.
    ///   - rules: its virtual IP rules.
    func damagedTables(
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
        try? thread.inside(namespace) {
            var rules = try NetlinkSocket(.netfilter)
            return try rules.rulesGeneration()
        }
    }
}
