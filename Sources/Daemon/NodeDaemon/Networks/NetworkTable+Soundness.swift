import Primitives

extension NetworkTable {
    /// Called after every change. Does nothing unless assertions are enabled.
    func assertSound() {
        assert(contradiction == nil, "the table of networks contradicts itself: \(contradiction ?? "")")
    }

    /// Describes a violated invariant of the table, or nil if there is none.
    var contradiction: String? {
        if let stranger = running.first(where: { members[$0] == nil }) {
            return "container \(stranger) runs, and is unknown"
        }
        var owners: [String: String] = [:]
        for (container, member) in members {
            if Set(member.endpoints.map(\.network)).count < member.endpoints.count {
                return "container \(member.name) is twice in a network"
            }
            if Set(member.endpoints.map(member.interface)).count < member.endpoints.count {
                return "container \(member.name) has two interfaces of one name"
            }
            // Overlays are skipped, because the managers allocate their addresses.
            for endpoint in member.endpoints where running.contains(container) {
                guard let network = networks[endpoint.network], network.kind != .overlay, let address = endpoint.address
                else { continue }
                if endpoint.ipv4 == network.addresses?.gateway {
                    return "container \(member.name) has the gateway's address"
                }
                if let other = owners.updateValue(member.name, forKey: "\(address) in network \(network.name)") {
                    return "containers \(other) and \(member.name) run at \(address) in network \(network.name)"
                }
            }
        }
        return nil
    }
}
