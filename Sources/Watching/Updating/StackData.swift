import ClusterModel
public import ClusterState
import NodeExchange
import Orchestration
import Placing
import Primitives

extension RunDraft {
    var saves: [ImageUpdater.Save] { tables.saves(ofStack: run.stack) }
}

extension ClusterTables {
    /// The backups of all the stack's data that has one: an application also converts the data of its database.
    func saves(ofStack stack: String) -> [ImageUpdater.Save] {
        nodes.sorted.flatMap { node -> [ImageUpdater.Save] in
            let all = coverage(on: node)
            let names = all.filter { $0.services.contains { $0.spec.stack == stack } }.map { data -> String in
                if case .inside(let outer) = data.cover { outer } else { data.name }
            }
            return all.filter { names.contains($0.name) }.compactMap { order(for: $0, on: node) }
                .map { ImageUpdater.Save(order: $0, node: node) }
        }
    }

    private func order(for data: CoveredData, on node: Node) -> BackupOrder? {
        guard data.cover == .own else { return kitOrder(for: data) }
        guard let cluster, let policy = backupPolicy(of: data.name, on: node),
            let repository = cluster.repository(at: policy.labels[BackupPolicy.Label.repository.rawValue] ?? "")
        else { return nil }
        return BackupOrder(
            volume: data.name, service: policy.service, labels: policy.labels, repository: repository,
            incarnation: cluster.incarnation)
    }
}

/// A volume or bind that a service can write to.
private struct WrittenData {
    let service: ServiceSpec
    let target: String
    /// The volume's name or the bind's path; empty for an anonymous volume.
    var source = ""
    /// A volume with a driver or options has no backups.
    var hasDriver = false

    /// Whether it has `x-backup: false`.
    var isDeclined: Bool { !service.kitSkips.isDisjoint(with: ["*", target]) }
    var isBind: Bool { source.hasPrefix("/") }

    var title: String {
        if source.isEmpty { return "the unnamed volume of \(service.name)" + (target.isEmpty ? "" : " at \(target)") }
        return isBind ? source : "volume \(source)"
    }
}

extension ClusterTables {
    /// The written data that an update of the stack does not back up first, in words, unless a user has declined that.
    ///
    /// Data that no node has reported yet counts as its `x-backup` or the cluster's kit will treat it.
    func unsavedData(ofStack stack: String) -> [String] {
        let saves = saves(ofStack: stack)
        var isSafe: [String: Bool] = [:]
        for node in nodes.sorted {
            for data in coverage(on: node) where data.services.contains(where: { $0.spec.stack == stack }) {
                let name = if case .inside(let outer) = data.cover { outer } else { data.name }
                let needsNone = [.skipped(.leftBehind), .skipped(.special), .skipped(.repository)].contains(data.cover)
                let isSaved = saves.contains { $0.node.id == node.id && $0.order.volume == name }
                isSafe[data.name] = isSafe[data.name] != false && (isSaved || needsNone)
            }
        }
        let services = lastingServices(ofStack: stack).filter { !$0.isCommand }
        let unsaved = services.flatMap(writtenData).filter { data in
            if data.isDeclined || kitScope.excluded.contains(data.source) { return false }
            let isPlanned = cluster?.kit != nil || services.contains { $0.spec.backupLabels[data.source] != nil }
            return !(isSafe[data.source] ?? (isPlanned && !data.hasDriver))
        }
        return Set(unsaved.map(\.title)).sorted()
    }

    /// The sorted names of the known databases with files that no user has declined a backup of.
    public var databasesWithData: [String] {
        services.sorted.filter { service in
            let container = service.spec.task.container
            let isPreview = service.spec.stack.flatMap { stack(named: $0) }?.source?.previewOf.isEmpty == false
            guard !isPreview, !service.spec.isHook, !service.isCommand,
                container.runsDatabaseServer
                    || container.mounts.contains(where: { container.hasDatabaseFiles(at: $0.target) })
            else { return false }
            let all = writtenData(of: service)
            let files = all.filter { container.hasDatabaseFiles(at: $0.target) }
            return (files.isEmpty && container.runsDatabaseServer ? all : files).contains { !$0.isDeclined }
        }.map(\.spec.name).sorted()
    }

    /// The managers know the volumes of an image only from the nodes, which report them once they are written.
    private func writtenData(of service: Service) -> [WrittenData] {
        let (spec, container) = (service.spec, service.spec.task.container)
        var found = container.mounts.filter { !$0.readOnly }.compactMap { mount -> WrittenData? in
            var data = WrittenData(service: spec, target: mount.target.plainPath)
            switch mount.source {
            case .volume(let name, _, let definition): (data.source, data.hasDriver) = (name, !definition.isFolder)
            case .bind(let path, _, _):
                let isOwn = spec[targetsOf: ServiceSpec.relativeBindsLabel].contains(data.target)
                guard isOwn || CoveredData.mayHoldData(path) || container.hasDatabaseFiles(at: data.target) else {
                    return nil
                }
                data.source = path.plainPath
            default: return nil
            }
            return data
        }
        for volume in nodes.sorted.flatMap({ $0.description?.volumes ?? [] }) where volume.service == service.id {
            guard let data = volume.data, data.isWritten, !data.target.isEmpty, data.asideOf.isEmpty,
                !container.mounts.contains(where: { $0.target.plainPath == data.target })
            else { continue }
            found.append(WrittenData(service: spec, target: data.target))
        }
        return found.isEmpty && container.hasUnnamedDatabase ? [WrittenData(service: spec, target: "")] : found
    }
}
