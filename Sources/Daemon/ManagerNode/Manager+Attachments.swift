import ClusterModel
import ClusterState
import LinuxSystem
import Primitives

/// Plain containers in the cluster's attachable networks.
extension Manager {
    /// - Parameter text: a name, an id or an id prefix.
    /// - Throws: ``Failure`` `notFound`, or `permissionDenied` for a network that plain containers may not join.
    func attachableNetwork(_ text: String) async throws -> Network {
        let tables = try await freshTables()
        func isThere(_ network: Network) -> Bool { !network.isRemoved }
        let exact = NetworkID(text).flatMap { tables.networks[$0] }.flatMap { isThere($0) ? $0 : nil }
        let begun = text.isEmpty ? [] : tables.networks.ids(prefix: text).compactMap { tables.networks[$0] }
        let found = exact.map { [$0] } ?? tables.network(named: text).map { [$0] } ?? begun.filter(isThere)
        guard found.count <= 1 else {
            throw Failure(.invalidArgument, "network \(text) is ambiguous (\(found.count) matches found)")
        }
        guard let network = found.first else { throw Failure(.notFound, "network \(text) not found") }
        if let refusal = network.attachmentError {
            guard let stack = network.spec.labels[ClusterTask.stackLabel] else { throw refusal }
            let remedy = "write `attachable: true` in the file of stack \(stack), and deploy it"
            throw Failure(refusal.code, "\(refusal.message), or \(remedy)")
        }
        return try await allocated(network)
    }

    /// Waits until the network has its subnet, which a newly created one lacks.
    private func allocated(_ network: Network) async throws -> Network {
        let deadline = Clock.now + ManagerLimits.attachTimeout
        while true {
            let (index, current) = replica.look { ($0.index, $0.networks[network.id]) }
            guard let current else { throw Failure(.notFound, "network \(network.spec.name) not found") }
            if current.allocation != nil { return current }
            try await replica.waitUntilApplied(
                index + 1, until: deadline,
                orElse: Failure(
                    .failedPrecondition, "network \(network.spec.name) has got no subnet: see the managers' logs"))
        }
    }

    /// Stores the attachments that a node requests for its plain containers, and waits until the leader has granted or
    /// refused each.
    func attach(_ wanted: [ContainerAttachment], on id: NodeID) async throws -> [ContainerAttachment] {
        guard wanted.count <= ManagerLimits.attachmentsOfNode else {
            throw Failure(
                .resourceExhausted,
                "\(wanted.count) places in the cluster's networks for plain containers of one node are too many: "
                    + "\(ManagerLimits.attachmentsOfNode) at most")
        }
        let deadline = Clock.now + ManagerLimits.proposeTimeout
        while true {
            guard let known = try await freshTables().nodes[id] else {
                throw Failure(.notFound, "node \(id) is not a member of this cluster")
            }
            var node = known
            node.want(wanted)
            if node.attachments == known.attachments { break }
            do {
                _ = try await propose(Transaction([.update(.node(node), bySpec: false)], time: Clock.wallTime))
                break
            } catch let failure as Failure where failure.code == .conflict && Clock.now < deadline { continue }
        }
        return try await decided(on: id)
    }

    private func decided(on id: NodeID) async throws -> [ContainerAttachment] {
        let deadline = Clock.now + ManagerLimits.attachTimeout
        while true {
            let (index, attachments) = replica.look { ($0.index, $0.nodes[id]?.attachments ?? []) }
            if !attachments.contains(where: { $0.outcome == .waiting }) { return attachments }
            try await replica.waitUntilApplied(
                index + 1, until: deadline,
                orElse: Failure(
                    .deadlineExceeded, "the leader has given no address to a container of node \(id) in time: try again"
                ))
        }
    }
}
