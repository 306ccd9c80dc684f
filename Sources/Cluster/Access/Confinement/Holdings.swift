import ClusterModel
import ClusterState
import Primitives

/// The stored objects of some stacks, and the addresses that their networks take from the cluster's pools.
struct Holdings {
    private var services = 0
    private var networks = 0
    private var files = 0
    private var fileBytes = 0
    private var addresses = 0

    /// Checks the objects that a deployer creates against the limits of their stack, and against those of all the
    /// deployer's stacks together: a pattern covers any number of stacks.
    static func refusal(ofCreating objects: [ClusterObject], by rights: Rights, in tables: ClusterTables)
        -> Inadmissible?
    {
        var added: [String: Holdings] = [:]
        for object in objects { add(object, to: &added, tables) }
        if added.isEmpty { return nil }
        var held = added
        tables.services.forEachUnordered { add(.service($0), to: &held, tables) }
        tables.networks.forEachUnordered { add(.network($0), to: &held, tables) }
        tables.secrets.forEachUnordered { add(.secret($0), to: &held, tables) }
        tables.configs.forEachUnordered { add(.config($0), to: &held, tables) }
        let own = held.filter { rights.mayDeploy($0.key) }.map(\.value)
        for (stack, new) in added.sorted(by: { $0.key < $1.key }) {
            let found = new.refusals(in: stack, held[stack] ?? new, among: own, by: rights, tables)
            if !found.isEmpty { return Inadmissible(stack: stack, refusals: found) }
        }
        return nil
    }

    /// Only the kinds that these new holdings add to are checked, so a stack above one limit can still change.
    ///
    /// - Parameters:
    ///   - held: the stack's holdings, including the new ones.
    ///   - own: those of all the deployer's stacks.
    private func refusals(
        in stack: String, _ held: Holdings, among own: [Holdings], by rights: Rights, _ tables: ClusterTables
    ) -> [PolicyRefusal] {
        let policy = tables.policy(ofStack: stack)
        var findings = Findings("stack \(stack)", policy)
        // A deployer of all stacks takes nothing from others.
        let isShared = if case .limited(let deploy, _) = rights { !deploy.contains("*") } else { false }
        let mostServices = max(PolicyLimits.services, Int(Int32(clamping: policy.effectiveReplicaLimit)))
        let limits: [(amount: KeyPath<Holdings, Int>, most: Int, name: String)] = [
            (\.services, mostServices, "services"), (\.networks, PolicyLimits.networks, "networks"),
            (\.files, PolicyLimits.secretsAndConfigs, "secrets and configs"),
            (\.fileBytes, PolicyLimits.secretAndConfigBytes, "bytes in secrets and configs"),
        ]
        let advice = "remove some, or ask an administrator to create this one"
        for (amount, most, name) in limits where self[keyPath: amount] > 0 {
            let together = most * PolicyLimits.fullStacksOfDeployer
            if held[keyPath: amount] > most {
                findings.refuse("deployers create up to \(most) \(name) in a stack: \(advice)")
            } else if isShared, own.reduce(0, { $0 + $1[keyPath: amount] }) > together {
                findings.refuse("a deployer creates up to \(together) \(name) in all its stacks: \(advice)")
            }
        }
        guard isShared, addresses > 0, let cluster = tables.cluster else { return findings.refusals }
        let pooled = cluster.addressPools.reduce(0) { $0 + Self.size($1.prefixLength) }
        let share = max(pooled / PolicyLimits.poolShares, Self.size(cluster.subnetPrefixLength))
        findings.need(
            .subnet, if: own.reduce(0) { $0 + $1.addresses } > share,
            "the networks of a deployer's stacks take up to \(share) of the \(pooled) addresses in the cluster's pools")
        return findings.refusals
    }

    private static func add(_ object: ClusterObject, to stacks: inout [String: Holdings], _ tables: ClusterTables) {
        func change(_ labels: [String: String], _ body: (inout Holdings) -> Void) {
            if let stack = labels[ClusterTask.stackLabel] { body(&stacks[stack, default: Holdings()]) }
        }
        func addFile(_ labels: [String: String], _ bytes: Int) {
            change(labels) {
                $0.files += 1
                $0.fileBytes += bytes
            }
        }
        switch object {
        case .service(let service): change(service.spec.labels) { $0.services += 1 }
        case .secret(let secret): addFile(secret.labels, secret.data.count)
        case .config(let config): addFile(config.labels, config.data.count)
        case .network(let network):
            // A removed network keeps its subnet while its tasks stop.
            change(network.spec.labels) {
                $0.networks += 1
                $0.addresses += pooledAddresses(of: network, tables)
            }
        default: break
        }
    }

    /// A subnet that is smaller than the cluster's default size still blocks one of that size.
    private static func pooledAddresses(of network: Network, _ tables: ClusterTables) -> Int {
        guard let cluster = tables.cluster else { return 0 }
        let usual = cluster.subnetPrefixLength
        guard let subnet = network.allocation?.subnet ?? network.spec.subnet else {
            return cluster.addressPools.isEmpty ? 0 : size(usual)
        }
        return cluster.addressPools.contains { $0.overlaps(subnet) } ? size(min(subnet.prefixLength, usual)) : 0
    }

    private static func size(_ prefixLength: UInt8) -> Int { 1 << (32 - Int(prefixLength)) }
}
