public import ClusterModel
public import ClusterState
public import Placing
import Primitives

/// A reason for which the kit's backup of a folder may not show all of it at one moment. `kit create`, `kit check`,
/// `status` and the plans of restores name it.
public struct BackupFlaw: Sendable {
    public let data: CoveredData
    public let text: String
    public let remedy: String
    /// The stacks that the text names something of; nil stands for all else.
    public let stacks: Set<String?>
}

extension ClusterTables {
    public func backupFlaws(on node: Node, _ scope: KitScope) -> [BackupFlaw] {
        let all = coverage(on: node, scope)
        let decided = all.map(\.name) + scope.excluded
        var flaws: [BackupFlaw] = []
        for data in all where data.isFolder && (data.cover == .kit || data.cover == .sealed) {
            let backup = "the backup of \(data.name) on \(node.hostname)"
            var stacks = Set(data.services.map(\.spec.stack))
            if !data.containers.isEmpty { stacks.insert(nil) }
            let disks = (data.source?.mountPoints ?? []).filter { !decided.contains($0) }
            if !disks.isEmpty {
                let text = "\(backup) can lack the disks that are mounted inside it: \(disks.joined(separator: ", "))"
                let remedy = "Bind each by itself, or run \(Remedy.excludeFromKit("PATH"))."
                flaws.append(BackupFlaw(data: data, text: text, remedy: remedy, stacks: stacks))
            }
            let writers = data.cover == .kit ? unpausedWriters(of: data.name, on: node, scope) : []
            if !writers.isEmpty {
                let names = writers.map(\.name).sorted().joined(separator: ", ")
                let text = "\(backup) does not pause \(names), which can write to it through a folder above"
                let remedy = "Make that bind read-only, or also bind this folder there for writing."
                flaws.append(
                    BackupFlaw(data: data, text: text, remedy: remedy, stacks: stacks.union(writers.map(\.stack))))
            }
        }
        return flaws
    }

    /// The warnings of a restore's plan.
    func warnings(ofBackupOf item: LostData) -> [String] {
        guard item.isFolder, let node = nodes[item.node] else { return [] }
        return backupFlaws(on: node, kitScope).filter { $0.data.name == item.name }.map(\.text)
    }

    /// A backup pauses the containers that write to the folder or to one inside it, and confined tasks with one above it.
    /// It cannot pause the others with a folder above it, which may serve the repository.
    private func unpausedWriters(of path: String, on node: Node, _ scope: KitScope) -> [(name: String, stack: String?)]
    {
        func isUnpaused(_ written: [String]) -> Bool {
            written.contains { path.hasPrefix($0 + "/") && CoveredData.mayHoldData($0) }
                && !written.contains { ($0 + "/").hasPrefix(path + "/") }
        }
        let present = tasks(on: node.id).filter { $0.desiredState == .running && !$0.status.state.isTerminal }
        let specs = Set(present.map(\.serviceID)).compactMap { services[$0]?.spec }.filter { spec in
            let written = spec.task.container.mounts.filter { !$0.readOnly }.compactMap { $0.boundPath?.plainPath }
            return !spec.task.isConfined && isUnpaused(written)
        }
        let containers = (scope.survey(of: node.id)?.containers ?? []).filter { isUnpaused($0.written) }
        return specs.map { (name: $0.name, stack: $0.stack) } + containers.map { (name: $0.name, stack: String?.none) }
    }
}
