import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives
import SettingParsers
import Synchronization

/// The guards that the kernel has. A filter is nil until an earlier run's table has been looked for.
struct GuardState {
    var egress: EgressFilter?
    var clients: ClientFilter?
    /// The senders by their marks, including ended ones.
    var senders: [UInt32: String] = [:]
    /// Why the rules of ``EgressFilter`` could not be set.
    var fault: String?
}

extension KernelNetwork {
    private static let metadata = Result { try askedMetadataAddresses() }

    /// Whether containers without a rule get `no-metadata`. The first boot sets it, since the join token lies there.
    static let closesMetadata: Bool = getenv("SWARM_CLOSE_METADATA").map { String(cString: $0) } == "1"

    static func askedMetadataAddresses() throws(Failure) -> [AddressBlock] {
        let name = "SWARM_METADATA_ADDRESSES"
        let text = getenv(name).map { String(cString: $0) } ?? ""
        do throws(Failure) {
            return try AddressBlock.list(text.isEmpty ? NetworkLimits.metadataAddresses : text)
        } catch { throw Failure(.invalidArgument, "\(name): \(error.message)") }
    }

    /// Sets the rules for the way out before any link is attached. A failure affects only guarded containers.
    ///
    /// - Returns: the containers that must get no link.
    func filterEgress(_ desired: DesiredState, attaching: TaskID?, isRepair: Bool) throws -> Set<TaskID> {
        let isUnused = guards.withLock { $0.egress != nil && $0.fault == nil } && !hasRules(in: .egress)
        if isUnused, desired.egress.sources.isEmpty { return [] }
        do {
            let filter = try withHostAddresses(desired.egress)
            try thread.inside(namespace) { try follow(filter, links: Set(desired.endpoints.map(\.link)), isRepair) }
            guards.withLock { $0.fault = nil }
            return []
        } catch {
            let fault =
                "x-egress, which internal networks also set, cannot be enforced: \(error); use a kernel with "
                + "CONFIG_NF_TABLES_BRIDGE and CONFIG_NFT_REJECT_INET, or write x-egress: any"
            var binding = desired.egress.sources
            let stepsBack = binding.values.contains(where: \.isOptional) && !Firewall.accepts(Shortfall.egressTrial)
            if stepsBack { binding = binding.filter { !$0.value.isOptional } }
            guards.withLock { [binding] in $0.fault = stepsBack && binding.isEmpty ? nil : fault }
            let barred = Set(desired.endpoints.filter { binding[$0.link] != nil }.map(\.task))
            if let attaching, barred.contains(attaching) { throw Failure(.failedPrecondition, fault) }
            return barred
        }
    }

    private func withHostAddresses(_ wanted: EgressFilter) throws -> EgressFilter {
        guard wanted.closesNodes || guards.withLock({ $0.egress?.closesNodes == true }) else { return wanted }
        var filter = wanted
        var netlink = try NetlinkSocket()
        filter.nodes += try netlink.addresses().compactMap { AddressBlock("\($0.address)") }
        for own in NodeNetwork.hasIPv6 ? try netlink.ipv6Addresses() : [] {
            guard let address = AddressBlock("\(own.address)"), let lan = AddressBlock("\(own.address)/64") else {
                continue
            }
            filter.nodes.append(address)
            filter.lans.append(lan)
        }
        return filter
    }

    /// - Parameter links: those of all attached containers.
    private func follow(_ wanted: EgressFilter, links: Set<String>, _ isRepair: Bool) throws {
        let known = guards.withLock { $0.egress }
        let inherited = known == nil ? Firewall.listing(of: NetworkLimits.markingTable) : nil
        var former = known?.sources ?? [:]
        for (index, link) in (inherited ?? "").split(separator: "\"").enumerated() where index % 2 == 1 {
            former[String(link)] = EgressFilter.Source(name: "", rule: EgressRule(.nothing))
        }
        // A detached container's link stays guarded for as long as it exists, because a sidecar may still use it.
        var filter = wanted
        for (link, source) in former where !links.contains(link) && if_nametoindex(link) != 0 {
            filter.sources[link] = source
        }
        if filter == known, !isRepair { return }
        if !filter.sources.isEmpty || inherited != nil || hasRules(in: .egress) {
            try apply(filter.ruleset(metadata: try Self.metadata.get()), to: .egress, looks: isRepair)
        }
        var senders = guards.withLock { $0.senders }
        if isRepair, hasRules(in: .egress), filter.sources.isEmpty || senders.count > NetworkLimits.refusals {
            // The records outlive a program that the refusal has ended.
            let recorded = Set(recordedRefusals().map(\.mark))
            senders = senders.filter { recorded.contains($0.key) }
            if filter.sources.isEmpty, recorded.isEmpty { try remove(.egress) }
        }
        for (link, mark) in filter.marks { senders[mark] = filter.sources[link]?.name }
        guards.withLock { ($0.egress, $0.senders) = (filter, senders) }
    }

    /// Sets the host's rules for the clients of published ports.
    ///
    /// - Parameter keepsFormer: true before the ports themselves change, so that none is forwarded without its list.
    func filterClients(_ wanted: ClientFilter, keepsFormer: Bool, isRepair: Bool = false) throws {
        let known = guards.withLock { $0.clients }
        var filter = wanted
        if keepsFormer { filter.ports.merge(known?.ports ?? [:]) { own, _ in own } }
        if filter.ports.isEmpty {
            if keepsFormer || filter == known { return }
            try remove(.clients)
        } else if filter != known || isRepair {
            try apply(filter.ruleset, to: .clients, looks: isRepair)
        }
        guards.withLock { $0.clients = filter }
    }

    func guardDifferences() throws -> [String] {
        var found = guards.withLock { $0.fault }.map { [$0] } ?? []
        if hasRules(in: .egress) { found += try thread.inside(namespace) { differences(in: .egress) } }
        return found + (hasRules(in: .clients) ? differences(in: .clients) : [])
    }

    func refusals() throws -> [RefusedTraffic] {
        let senders = guards.withLock { $0.senders }
        var found = hasRules(in: .egress) ? try thread.inside(namespace) { recordedRefusals() } : []
        for index in found.indices { found[index].sender = senders[found[index].mark] ?? "" }
        return found + (hasRules(in: .clients) ? recordedRefusals() : [])
    }

    /// The records of the calling thread's namespace. A table that another program has removed has none.
    private func recordedRefusals() -> [RefusedTraffic] {
        RefusedTraffic.all(in: Firewall.listing(of: NetworkLimits.guardTable, .withState) ?? "")
    }
}

extension NodeNetwork {
    /// Refuses guards in a macvlan network, whose frames do not pass the node's namespace.
    func checkGuards(of local: LocalTask) throws(Failure) {
        guard local.task.spec.container.hasGuards else { return }
        let shared = (part?.view?.networks ?? []).filter { !$0.spec.isOverlay }.map(\.id)
        let isOnLAN = local.networks.contains { shared.contains($0) || locals[$0]?.parent != nil }
        try local.task.spec.container.checkGuards(ports: [], bypass: isOnLAN ? "a macvlan network" : nil)
    }
}
