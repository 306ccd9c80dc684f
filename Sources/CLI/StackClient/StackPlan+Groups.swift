import ClusterModel
import Compose

extension StackPlan {
    private static let pathsPerGroup = 8

    /// Labels the services that share files or a network namespace, where the scheduler could not keep them together:
    /// some are joined only through others, or their constraints or the files that they need differ.
    mutating func labelGroups() {
        let plans = servicesWithoutShippedBinds
        let networks = plans.map { $0.spec.task.container.labels[Sidecar.ownerLabel] ?? $0.spec.name }
        let members = Dictionary(grouping: networks) { $0 }
        var rest = plans.enumerated().compactMap { index, service in
            SharedFiles(of: service.spec, sharesNetwork: members[networks[index]]?.count != 1).map {
                (index: index, files: $0)
            }
        }
        while let first = rest.popLast() {
            var group = [first]
            while let next = rest.firstIndex(where: { other in
                group.contains { $0.files.overlaps(other.files) || networks[$0.index] == networks[other.index] }
            }) {
                group.append(rest.remove(at: next))
            }
            let isDirect = group.allSatisfy { own in
                group.allSatisfy { $0.index == own.index || $0.files.overlaps(own.files) }
            }
            let constraints = Set(group.map { Set(services[$0.index].spec.task.placement.constraints) })
            let paths = Set(group.map { plans[$0.index].spec.neededPaths })
            guard !isDirect || constraints.count > 1 || paths.count > 1,
                let name = group.map({ services[$0.index].key }).min()
            else {
                continue
            }
            let all = Set(constraints.joined()).sorted { $0.description < $1.description }
            var label = SharingGroup(name: name, constraints: all)
            label.paths = Array(Set(paths.joined()).sorted().prefix(Self.pathsPerGroup))
            for member in group { services[member.index].spec.labels[SharingGroup.label] = label.labelValue }
        }
    }
}

extension ServiceSpec {
    /// The sources of binds, and the devices. Viewers see the group's label, so it has none that may be decrypted,
    /// and no options of volumes.
    fileprivate var neededPaths: Set<String> {
        let decrypted = labels[Self.encryptedLabel] ?? ""
        if decrypted.contains("volumes") || decrypted.contains("devices") { return [] }
        let binds: [Mount] = task.container.mounts.filter { $0.boundPath != nil }
        let paths = binds.compactMap(\.dataPath) + task.container.host.devices.map(\.path)
        return Set(paths.filter { !$0.contains(";") && !$0.contains("{{") })
    }
}
