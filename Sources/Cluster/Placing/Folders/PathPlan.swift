import ClusterModel
import ClusterState
import NodeExchange
import Primitives

/// The nodes that a task may take by all its paths.
struct PathPlan {
    let rules: [FolderRule]
    /// The nodes that lack the fewest paths, with the verdict of each rule.
    private(set) var allowed: [NodeID: [FolderRule.Verdict]] = [:]
    /// The reasons against the nodes on which the task would miss data.
    private(set) var waits: [FolderWait] = []
    /// The nodes that those reasons are against.
    private(set) var barred: Set<NodeID> = []
    /// The paths that each candidate lacks, and would not create.
    private var missing: [NodeID: [String]] = [:]

    init(_ rules: [FolderRule], among candidates: [NodeID]) {
        self.rules = rules
        var fewest = Int.max
        for node in candidates {
            let sharesDisk = rules.contains { $0.showsCreatedFiles(on: node) }
            let verdicts = rules.map { $0.verdict(on: node, sharesDisk: sharesDisk) }
            let known = waits.count
            for case .wait(let wait) in verdicts where !isMutant("FOLDER_LEFT_BEHIND") { waits.append(wait) }
            if waits.count > known { barred.insert(node) }
            for (rule, verdict) in zip(rules, verdicts) where verdict == .lack {
                missing[node, default: []].append(rule.path(on: node))
            }
            // A silent node must not outrank one that lacks a path, or the task would wait for it without a reason.
            let lacks = verdicts.count { $0 == .lack }
            guard waits.count == known, lacks <= fewest else { continue }
            if lacks < fewest, rules.contains(where: { $0.state(on: node).content != .unknown }) {
                allowed = allowed.filter { $0.value.count { $0 == .lack } <= lacks }
                fewest = lacks
            }
            allowed[node] = verdicts
        }
    }

    /// The paths for whose lack any of the nodes would reject the task.
    func missingPaths(on nodes: [NodeID]) -> [String] { nodes.flatMap { missing[$0] ?? [] } }

    /// A message suffix that names them beside a folder for which the task waits.
    func noteOnMissingPaths(on nodes: [NodeID]) -> String {
        let paths = missingPaths(on: nodes)
        return paths.isEmpty ? "" : "; the new node must also have \(paths.pathList)"
    }

    var creates: Bool { allowed.values.contains { $0.contains(.create) } }

    /// Ranks the node for a task that nothing else draws to one; the greatest is the best. A new folder goes where most
    /// of its parents are.
    func merit(of node: NodeID) -> [Int] {
        let states = rules.map { $0.state(on: node) }
        return [
            rules.count { $0.wasUsed(on: node) }, -rules.count { $0.hasLeft(node) },
            states.count { $0.content == .filled },
            zip(rules, states).reduce(0) { $0 + ($1.0.need.creation == .always ? 0 : Int($1.1.depth)) },
        ]
    }

    /// The folders that the node creates for the task, and the records that are stored with its assignment.
    func assignment(of task: ClusterTask, to node: NodeID, among known: [StoredVolume], now: Timestamp)
        -> (created: [String], records: [StoredVolume])
    {
        var (created, records): ([String], [StoredVolume]) = ([], [])
        for (index, (rule, verdict)) in zip(rules, allowed[node] ?? []).enumerated() where verdict != .lack {
            // A task is assigned once, so its id yields unique ones.
            let (id, creates) = (VolumeID(value: task.id.value &+ UInt128(index)), verdict != .use)
            records += rule.releases(for: node)
            if creates { created.append(rule.path(on: node)) }
            if let record = rule.record(of: task, on: node, creates: creates, among: known, id: id, now: now) {
                records.append(record)
            }
        }
        return (created, records)
    }
}
