public import ClusterModel
public import ClusterState
public import NodeExchange
import Orchestration
public import Placing
import Primitives

/// An image or a stack's shipped files that no registry has.
public struct KitImage: Sendable {
    public var name: String
    public var services: [String] = []
    public var isOfFiles = false
    /// The state has all versions that are in use.
    public var isSaved: Bool
}

/// The findings of `kit check`.
extension ClusterTables {
    /// The data that has neither a backup nor a no. Before its node has answered, a path may still be a share's.
    public func undecidedData(_ scope: KitScope) -> [(node: Node, data: CoveredData, gap: CoveredData.Gap)] {
        guard cluster?.kit != nil, cluster?.isDrill == false else { return [] }
        return nodes.sorted.flatMap { node in
            coverage(on: node, scope).compactMap { data in
                guard case .open(let gap) = data.cover, data.source != nil else { return nil }
                return (node, data, gap)
            }
        }
    }

    public func bindWarnings(_ all: [CoveredData], _ scope: KitScope) -> [String] {
        let decided = all.map(\.name) + kitScope.excluded
        let read = services.sorted.flatMap { service in
            service.spec.task.container.mounts.filter {
                $0.readOnly && $0.boundPath != nil
                    && service.spec.kitSkips.isDisjoint(with: ["*", $0.target.plainPath])
            }.compactMap(\.dataPath)
        }.filter { path in !decided.contains { (path + "/").hasPrefix($0 + "/") } }
        return choiceWarning("these binds are read-only and not backed up", about: read)
            + nodes.sorted.flatMap { backupFlaws(on: $0, scope) }.map { "\($0.text). \($0.remedy)" }
    }

    /// - Parameter backups: those with the data's name, oldest first.
    public func lastBackup(on node: Node, among backups: [StoredBackup]) -> StoredBackup? {
        backups.last { backup in
            // A copy of this cluster, or its original, may back up to the same repository.
            guard
                backup.incarnation == cluster?.incarnation || maker(of: backup) != nil
                    || backup.time <= node.meta.createdAt
            else { return false }
            guard let identity = node.volumes.named(backup.volume)?.data?.identity, let saved = backup.identity else {
                // A recovery may have put a folder on a node with another name.
                let isRecovered = cluster?.recovery != nil && backup.volume.hasPrefix("/") && maker(of: backup) == nil
                return backup.host == node.hostname || isRecovered
            }
            return identity.continues(saved)
        }
    }

    public func images(in manifest: KitManifest?) -> [KitImage] {
        let (pushed, saved) = (ClusterNeeds(self).managersCopies, manifest?.images ?? [])
        let missing = manifest?.missingImages ?? []
        let versions = Dictionary(grouping: pushed + saved + missing) { String($0.prefix { $0 != "@" }) }
        let specs = services.sorted.map(\.spec).sorted { $0.name < $1.name }
        return versions.sorted { $0.key < $1.key }.compactMap { name, versions in
            var image = KitImage(
                name: name,
                isSaved: versions.contains(where: saved.contains) && !versions.contains(where: missing.contains))
            for spec in specs {
                for used in spec.task.container.imageNames {
                    let hostless = HostlessImageName(used)
                    guard [used, used + ":latest", hostless?.repository].contains(name) else { continue }
                    if image.services.last != spec.name { image.services.append(spec.name) }
                    if used != spec.task.container.image { image.isOfFiles = true }
                    let version = "\(name)@\(hostless?.digest ?? cluster?.image(named: used)?.digest ?? "")"
                    if pushed.contains(version), !saved.contains(version) { image.isSaved = false }
                }
            }
            // An unused image may be gone from all nodes.
            return image.isSaved || manifest == nil || !image.services.isEmpty ? image : nil
        }
    }

    /// The binds whose files the next state holds. Those of managers come first, and so win in a recovery.
    public var sealedSources: [(node: Node, source: BoundSource)] {
        let surveyed = kitScope.surveys.compactMap { nodes[$0.node] }
        return (surveyed.filter { $0.spec.role == .manager } + surveyed.filter { $0.spec.role != .manager }).flatMap {
            node in
            coverage(on: node).filter { $0.cover == .sealed }.compactMap(\.source).map { (node: node, source: $0) }
        }
    }

    /// The warnings of a recovery about plain containers, one for each project and node.
    var lostContainers: [String] {
        nodes.sorted.flatMap { node -> [String] in
            let projects = Dictionary(grouping: kitScope.survey(of: node.id)?.containers ?? [], by: \.project)
            return projects.sorted { $0.key < $1.key }.map { project, containers in
                let names = containers.map { container -> String in
                    let volumes = container.written.filter { !$0.hasPrefix("/") }.joined(separator: ", ")
                    return container.name + (volumes.isEmpty ? "" : " (anonymous volumes: \(volumes))")
                }
                let remedy =
                    project.isEmpty ? "" : ". Put their compose file into \(project), and run `docker compose up` there"
                return
                    "plain containers of \(node.hostname) are not created again: \(names.joined(separator: ", "))\(remedy)"
            }
        }
    }
}

extension [CoveredData] {
    /// The warning of `kit create` about the data that waits for a yes or no; empty without any.
    public var undecidedWarning: [String] {
        let open: [CoveredData] = filter { if case .open = $0.cover { true } else { false } }
        return choiceWarning("these binds are NOT backed up", about: open.map(\.name))
    }
}

private func choiceWarning(_ text: String, about paths: [String]) -> [String] {
    if paths.isEmpty { return [] }
    let choice: String = "decide with \(Remedy.includeInKit("PATH")) or \(Remedy.excludeFromKit("PATH"))"
    return ["\(text); \(choice): " + Set(paths).sorted().joined(separator: ", ")]
}

extension [BoundTree] {
    /// One tree for each path, outer ones first. A tree inside other restored files follows none of their links, which a
    /// worker may have chosen.
    public func toInstall(besides folders: [String]) -> [BoundTree] {
        var seen: Set<String> = []
        let trees = filter { seen.insert($0.source.name).inserted }.sorted { $0.source.name < $1.source.name }
        return trees.filter { !folders.contains($0.source.name) }.map { original in
            var tree = original
            if seen.union(folders).contains(where: { original.source.name.hasPrefix($0 + "/") }) {
                tree.source.isConfined = true
            }
            return tree
        }
    }
}
