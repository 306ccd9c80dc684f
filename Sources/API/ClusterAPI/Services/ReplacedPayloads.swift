import Access
package import ClusterModel
package import ClusterState
import EngineCore
import Orchestration
import Primitives

extension ClusterTables {
    /// The removals of the secrets and configs that deployments have replaced.
    package var removalsOfReplacedPayloads: [Change] {
        let (secrets, configs) = (Secret.versions(in: self), ClusterModel.Config.versions(in: self))
        if secrets.isEmpty, configs.isEmpty { return [] }
        let needs = ClusterNeeds(self)
        return secrets.flatMap { Secret.removals(among: $0, needed: needs.secrets) }
            + configs.flatMap { ClusterModel.Config.removals(among: $0, needed: needs.configs) }
    }
}

extension StoredPayload {
    /// The groups of a stack's objects whose names differ only in their hashes.
    fileprivate static func versions(in tables: ClusterTables) -> [[Self]] {
        var groups: [String: [Self]] = [:]
        for payload in all(in: tables) {
            guard let stack = payload.labels[ClusterTask.stackLabel], let name = VersionedName(payload.name) else {
                continue
            }
            groups["\(stack)/\(name.stem)", default: []].append(payload)
        }
        return groups.sorted { $0.key < $1.key }.map(\.value).filter { $0.count > 1 }
    }

    /// A version is replaced once a later one is needed. A still later one may belong to a deployment under way.
    fileprivate static func removals(among versions: [Self], needed: Set<String>) -> [Change] {
        guard let latest = versions.filter({ needed.contains($0.name) }).map(\.meta.createdAt).max() else { return [] }
        return versions.filter { !needed.contains($0.name) && $0.meta.createdAt < latest && $0.isNamedByDeployment }
            .map { .delete($0.object.key, version: $0.meta.version) }
    }

    private var isNamedByDeployment: Bool {
        VersionedName(name).map { labels[VersionedName.label] == $0.version } == true || isNamedByContent
    }
}
