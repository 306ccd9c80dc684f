import DockerSchema
import Primitives

/// Conversion to and from Docker's JSON, which is also the storage format.
extension NetworkDefinition {
    var docker: Docker.Network {
        var network = Docker.Network(
            Name: name, Id: id, Created: created.rfc3339, Scope: kind == .overlay ? "swarm" : "local",
            Driver: kind.rawValue)
        if let addresses {
            network.IPAM.Config = [
                Docker.IPAMConfig(
                    Subnet: addresses.subnet.description, IPRange: addresses.range?.description,
                    Gateway: addresses.gateway.description,
                    AuxiliaryAddresses: addresses.reserved.isEmpty
                        ? nil : addresses.reserved.mapValues(\.description))
            ]
        }
        network.EnableIPv6 = dualSubnet != nil
        if let dualSubnet {
            let gateway = (addresses?.gateway).map(dualSubnet.address)
            network.IPAM.Config?.append(
                Docker.IPAMConfig(Subnet: dualSubnet.ipv6.description, Gateway: gateway?.description))
        }
        network.Internal = isInternal
        network.Attachable = isAttachable
        network.Options = options
        network.Labels = labels
        network.ConfigOnly = isConfigOnly
        network.ConfigFrom = Docker.ConfigSource(Network: configuration ?? "")
        return network
    }

    /// - Throws: ``Failure`` `dataLoss` if the record does not describe a local network.
    init(stored: Docker.Network) throws(Failure) {
        let addresses = stored.IPAM.Config?.first.flatMap { Addresses(stored: $0) }
        guard let kind = Kind(rawValue: stored.Driver), addresses != nil || stored.ConfigOnly else {
            throw Failure(.dataLoss, "the stored network \(stored.Name) has no addresses")
        }
        self.init(
            id: stored.Id, name: stored.Name, created: Timestamp(rfc3339: stored.Created) ?? .zero, kind: kind,
            addresses: addresses, isInternal: stored.Internal, isAttachable: stored.Attachable, options: stored.Options,
            labels: stored.Labels, isConfigOnly: stored.ConfigOnly,
            configuration: stored.ConfigFrom.Network.flatMap { $0.isEmpty ? nil : $0 })
    }
}

extension NetworkDefinition.Addresses {
    fileprivate init?(stored config: Docker.IPAMConfig) {
        guard let subnet = config.Subnet.flatMap({ IPv4Network($0) }),
            let gateway = config.Gateway.flatMap({ IPv4Address($0) })
        else { return nil }
        self.init(
            subnet: subnet, range: config.IPRange.flatMap { IPv4Network($0) }, gateway: gateway,
            reserved: (config.AuxiliaryAddresses ?? [:]).compactMapValues { IPv4Address($0) })
    }
}
