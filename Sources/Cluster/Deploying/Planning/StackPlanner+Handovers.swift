import ClusterModel

/// The ports, hosts and volumes that go from one service to another. A port belongs to one service at a time, so its new
/// owner gets it in the transaction in which the old one releases it.
extension StackPlanner {
    /// The services that have a port or host that `spec` wants, but no longer in the files, and the lines to print.
    func portGivers(for spec: ServiceSpec) -> (names: [String], moves: [String]) {
        var (names, moves) = ([String](), [String]())
        guard !spec.ports.isEmpty || spec.hasRoutes else { return (names, moves) }
        for other in wanted.lazy.map(\.spec) where other.name != spec.name {
            guard let existing = present[other.name] else { continue }
            let moved = spec.ports.filter { port in
                existing.ports.contains(where: port.conflicts) && !other.ports.contains(where: port.conflicts)
            }
            let yieldsRoutes = spec.httpConflict(with: existing.spec, doorPorts: doorPorts) != nil
            if moved.isEmpty, !yieldsRoutes { continue }
            if yieldsRoutes, let port = existing.spec.port(ofDoor: doorPorts) {
                moves.append("Published port \(port) moves from service \(other.name) to the reverse proxy")
            }
            names.append(other.name)
            moves += moved.map { "Published port \($0.publishedPort) moves from service \(other.name) to \(spec.name)" }
        }
        return (names, moves)
    }

    /// The names of the services that stay in the files, and hand a volume over to this one.
    func volumeGivers(for spec: ServiceSpec) -> [String] {
        let sources = Set(spec.task.writtenStores.map(\.source))
        if sources.isEmpty { return [] }
        return wanted.map(\.spec).filter { next in
            guard let former = present[next.name]?.spec, former.stack == stack else { return false }
            let hasMounted = former.task.container.mounts.contains { mount in
                switch mount.source {
                case .bind(let source, _, _), .volume(let source, _, _): sources.contains(source)
                case .tmpfs, .image: false
                }
            }
            return hasMounted && next.task.stores(sharedWith: spec.task).isEmpty
        }.map(\.name)
    }

    /// Whether a surplus service has a name, port or host that the files need.
    func isInTheWay(_ name: String) -> Bool {
        guard let service = present[name] else { return false }
        return wanted.lazy.map(\.spec).contains { spec in
            spec.name.lowercased() == name.lowercased()
                || spec.httpConflict(with: service.spec, doorPorts: doorPorts) != nil
                || spec.ports.contains { service.ports.contains(where: $0.conflicts) }
        }
    }
}
