import Access
import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// The collector's part for the secrets and configs that deployments have replaced.
extension EngineAPI {
    private static let collectionInterval = Duration.seconds(30)
    /// Keeps the transaction small. The rest follows in later passes.
    private static let payloadsPerCollection = 100

    /// Removes replaced secrets and configs whenever this node leads, until it is cancelled.
    ///
    /// - Parameter warn: gets the reason why a pass has failed. The next pass tries again.
    public func collectPayloads(warn: @Sendable (String) -> Void) async throws {
        let api = acting(as: Caller(author: Author(name: "swarmd"), rights: .administrator, origin: "local"))
        while true {
            try await Task.sleep(for: Self.collectionInterval)
            guard let reading = metrics?.cluster(), reading.isLeader,
                !Self.removalsOfReplaced(in: reading.tables).isEmpty
            else { continue }
            do {
                _ = try await api.write { Array(Self.removalsOfReplaced(in: $0).prefix(Self.payloadsPerCollection)) }
            } catch {
                try Task.checkCancellation()
                warn("replaced secrets and configs are not removed yet: \(error)")
            }
        }
    }

    static func removalsOfReplaced(in tables: ClusterTables) -> [Change] {
        let (secrets, configs) = (Secret.versions(in: tables), ClusterModel.Config.versions(in: tables))
        if secrets.isEmpty, configs.isEmpty { return [] }
        let needs = ClusterNeeds(tables)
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
