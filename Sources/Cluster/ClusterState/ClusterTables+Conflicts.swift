import ClusterModel
import Primitives

/// Enforces that published ports, subnets and addresses have only one owner. The API checks this too, but cannot see
/// concurrent requests.
extension ClusterTables {
    /// Checks new claims against the state after all changes, so that services can swap ports in one transaction.
    /// Claims that an object already had are not checked, since older versions stored conflicts.
    func refuseConflicts(of changes: [StateChange]) throws(TransactionRefusal) {
        for change in changes {
            switch (change.before, change.after) {
            case (let before, .service(let service)?):
                var former: Service?
                if case .service(let service)? = before { former = service }
                try refusePortConflicts(of: service, former)
                try refuseAddressConflicts(of: service, former)
            case (let before, .network(let network)?):
                var former: Network?
                if case .network(let network)? = before { former = network }
                try refuseConflicts(of: network, former)
            default: break
            }
        }
    }

    private func refusePortConflicts(of service: Service, _ former: Service?) throws(TransactionRefusal) {
        let held = former?.claimedPorts ?? []
        let new = service.claimedPorts.filter { port in
            !held.contains {
                $0.publishedPort == port.publishedPort && $0.protocol == port.protocol && $0.mode == port.mode
            }
        }
        if new.isEmpty { return }
        var found: (port: PortConfig, owner: Service)?
        services.forEachUnordered { other in
            guard other.id != service.id, found.map({ other.id < $0.owner.id }) ?? true else { return }
            let claimed = other.claimedPorts
            if let port = new.first(where: { port in claimed.contains { $0.conflicts(with: port) } }) {
                found = (port, other)
            }
        }
        guard let (port, owner) = found else { return }
        throw .conflict(
            "port '\(port.publishedPort)' is already in use by service '\(owner.spec.name)' (\(owner.id))")
    }

    /// Checks the static addresses of services.
    private func refuseAddressConflicts(of service: Service, _ former: Service?) throws(TransactionRefusal) {
        let held = former?.spec.task.networks ?? []
        let new = service.spec.task.networks.filter { wanted in
            wanted.address != nil && !held.contains { $0.network == wanted.network && $0.address == wanted.address }
        }
        if new.isEmpty { return }
        var found: (place: NetworkAttachmentSpec, owner: Service)?
        services.forEachUnordered { other in
            guard other.id != service.id, found.map({ other.id < $0.owner.id }) ?? true else { return }
            let places = other.spec.task.networks
            if let place = new.first(where: { place in
                places.contains { $0.network == place.network && $0.address == place.address }
            }) {
                found = (place, other)
            }
        }
        guard let (place, owner) = found, let address = place.address else { return }
        throw .conflict("the address \(address) is already in use by service '\(owner.spec.name)' (\(owner.id))")
    }

    private func refuseConflicts(of network: Network, _ former: Network?) throws(TransactionRefusal) {
        if network.isRemoved { return }
        let name = network.spec.name
        let subnet = network.claimedSubnet == former?.claimedSubnet ? nil : network.claimedSubnet
        let ipv6Subnet = network.spec.ipv6Subnet == former?.spec.ipv6Subnet ? nil : network.spec.ipv6Subnet
        let isNewIngress = network.spec.isIngress && former == nil
        guard subnet != nil || ipv6Subnet != nil || isNewIngress else { return }
        for other in networks.sorted where other.id != network.id && !other.isRemoved {
            if isNewIngress, other.spec.isIngress {
                throw .conflict("ingress network (\(other.id)) is already present")
            }
            if let subnet, let taken = other.claimedSubnet, subnet.overlaps(taken) {
                throw .conflict("network \(name): subnet \(subnet) overlaps \(taken) of network \(other.spec.name)")
            }
            if let ipv6Subnet, let taken = other.spec.ipv6Subnet, ipv6Subnet.overlaps(taken) {
                throw .conflict("network \(name): subnet \(ipv6Subnet) overlaps \(taken) of network \(other.spec.name)")
            }
        }
    }
}
