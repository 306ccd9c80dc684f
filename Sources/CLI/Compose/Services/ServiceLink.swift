/// An entry of `links`: another service, and an alias for it.
struct ServiceLink {
    /// The service that declares the link.
    var service: String
    var other: String
    var alias: String
    var field: Field
}

extension ServiceReader {
    /// Reads `db:database`. A plain `db` has no effect.
    func links(_ list: Field) throws(ComposeError) -> [ServiceLink] {
        var links: [ServiceLink] = []
        for item in try list.items() {
            let parts = try item.nonEmptyText().split(separator: ":", maxSplits: 1).map(String.init)
            guard let other = parts.first, let alias = parts.last, alias != other else { continue }
            links.append(ServiceLink(service: service.key, other: other, alias: alias, field: item))
        }
        return links
    }
}

extension StackReader {
    /// Adds each alias to the linked service in the networks that both services share. An alias is visible to the whole
    /// network, so it can refer to only one service.
    mutating func applyLinks(to services: inout [ServicePlan]) {
        if links.isEmpty { return }
        let indexes = Dictionary(services.enumerated().map { ($1.key, $0) }) { first, _ in first }
        // The indexes of the services that have an alias, by network and alias.
        var holders: [String: [String: Set<Int>]] = [:]
        for (index, service) in services.enumerated() {
            for place in service.networks {
                for alias in place.aliases { holders[place.network, default: [:]][alias, default: []].insert(index) }
            }
        }
        for link in links {
            func ignore(_ why: String) {
                diagnostics.warn("\(link.field.path) is ignored: \(why)", at: link.field.place)
            }
            guard let linking = indexes[link.service], let index = indexes[link.other] else {
                ignore("\(link.other) is not a service in the files")
                continue
            }
            let shared = Set(services[linking].networks.map(\.network)).intersection(
                services[index].networks.filter { !$0.aliases.isEmpty }.map(\.network))
            if shared.isEmpty {
                ignore("the service shares no network with \(link.other)")
                continue
            }
            let namesake = shared.flatMap { holders[$0]?[link.alias] ?? [] }.filter { services[$0].key != link.other }
                .min()
            if let namesake {
                ignore("\(link.alias) is the service \(services[namesake].key) there")
                continue
            }
            for position in services[index].networks.indices {
                let network = services[index].networks[position].network
                guard shared.contains(network),
                    holders[network, default: [:]][link.alias, default: []].insert(index).inserted
                else { continue }
                services[index].networks[position].aliases.append(link.alias)
            }
        }
    }
}
