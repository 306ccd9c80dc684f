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
        for link in links {
            func ignore(_ why: String) {
                diagnostics.warn("\(link.field.path) is ignored: \(why)", at: link.field.place)
            }
            guard let linking = services.first(where: { $0.key == link.service }),
                let index = services.firstIndex(where: { $0.key == link.other })
            else {
                ignore("\(link.other) is not a service in the files")
                continue
            }
            let shared = Set(linking.networks.map(\.network)).intersection(
                services[index].networks.filter { !$0.aliases.isEmpty }.map(\.network))
            if shared.isEmpty {
                ignore("the service shares no network with \(link.other)")
                continue
            }
            let namesake = services.first { service in
                service.key != link.other
                    && service.networks.contains { shared.contains($0.network) && $0.aliases.contains(link.alias) }
            }
            if let namesake {
                ignore("\(link.alias) is the service \(namesake.key) there")
                continue
            }
            for position in services[index].networks.indices
            where shared.contains(services[index].networks[position].network)
                && !services[index].networks[position].aliases.contains(link.alias)
            {
                services[index].networks[position].aliases.append(link.alias)
            }
        }
    }
}
