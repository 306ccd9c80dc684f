import ClusterModel
import Compose

extension StackPlan {
    /// Labels the services that are joined by files, where the scheduler could not keep them together by itself: some
    /// are joined only through others, or their constraints differ.
    mutating func labelGroups() {
        var rest = servicesWithoutShippedBinds.enumerated().compactMap { index, service in
            SharedFiles(of: service.spec).map { (index: index, files: $0) }
        }
        while let first = rest.popLast() {
            var group = [first]
            while let next = rest.firstIndex(where: { other in group.contains { $0.files.overlaps(other.files) } }) {
                group.append(rest.remove(at: next))
            }
            let isDirect = group.allSatisfy { own in
                group.allSatisfy { $0.index == own.index || $0.files.overlaps(own.files) }
            }
            let constraints = Set(group.map { Set(services[$0.index].spec.task.placement.constraints) })
            guard !isDirect || constraints.count > 1, let name = group.map({ services[$0.index].key }).min() else {
                continue
            }
            let all = Set(constraints.joined()).sorted { $0.description < $1.description }
            let value = SharingGroup(name: name, constraints: all).labelValue
            for member in group { services[member.index].spec.labels[SharingGroup.label] = value }
        }
    }
}
