import ClusterModel
import HeapModule
import Primitives

/// How good a node is for one more task of a service; less is better.
struct Candidate: Comparable, Sendable {
    /// Whether this service version recently failed often on the node. That is worse than a handicap, despite
    /// which a task may run.
    let isFailing: Bool
    let handicap: Handicap
    let serviceTasks: Int
    let suspicion: RejectionMemory.Suspicion
    /// ``Company/drawbacks(on:)``.
    let drawbacks: Int
    /// ``NodeLoad/occupancy``.
    let occupancy: Int64
    let totalTasks: Int
    let node: NodeID
    /// Position in the scheduler's list of nodes.
    let index: Int

    static func < (a: Candidate, b: Candidate) -> Bool {
        if a.isFailing != b.isFailing { return b.isFailing }
        if a.handicap != b.handicap { return a.handicap < b.handicap }
        if a.serviceTasks != b.serviceTasks { return a.serviceTasks < b.serviceTasks }
        if a.suspicion != b.suspicion { return a.suspicion < b.suspicion }
        return (a.drawbacks, a.occupancy, a.totalTasks, a.node) < (b.drawbacks, b.occupancy, b.totalTasks, b.node)
    }
}

/// A tree of nodes by their spread labels. Selection descends into the branch with the fewest of the service's tasks at
/// each level, then takes the best node of the leaf. Costs O(log nodes) per task, not O(nodes).
struct SpreadTree {
    private struct Branch {
        /// The service's tasks in this subtree, including those on nodes without room.
        var tasks = 0
        /// The number of candidates in this subtree.
        var open = 0
        var parent: Int?
        var children: [(value: String, branch: Int)] = []
        var childrenByValue: [String: Int] = [:]
        var heap = Heap<Candidate>()
        /// The candidates with a handicap, and those that neither have one nor are failing.
        var sick = 0, sound = 0

        mutating func count(_ candidate: Candidate, _ amount: Int) {
            open += amount
            if candidate.handicap != .healthy { sick += amount } else if !candidate.isFailing { sound += amount }
        }
    }

    private var branches = [Branch()]
    private var leafOfNode: [Int: Int] = [:]
    private let preferences: [String]

    init(preferences: [String]) { self.preferences = preferences }

    /// The best candidate of a tree without preferences.
    var best: Candidate? { branches[0].heap.min }

    private func leaf(of index: Int) -> Int? { preferences.isEmpty ? 0 : leafOfNode[index] }

    /// Adds a node, with a candidate if it has room.
    mutating func add(_ node: @autoclosure () -> Node, index: Int, serviceTasks: Int, candidate: Candidate?) {
        var position = 0
        for preference in preferences {
            position = child(of: position, value: node().value(of: preference))
        }
        if position != 0 { leafOfNode[index] = position }
        walk(from: position) { $0.tasks += serviceTasks }
        if let candidate { put(candidate) }
    }

    mutating func put(_ candidate: Candidate) {
        guard let leaf = leaf(of: candidate.index) else { return }
        branches[leaf].heap.insert(candidate)
        walk(from: leaf) { $0.count(candidate, 1) }
    }

    /// Removes and returns the best candidate, and counts one more task there.
    mutating func take() -> Candidate? {
        var position = 0
        guard branches[0].open > 0 else { return nil }
        while !branches[position].children.isEmpty {
            var next: (value: String, branch: Int)?
            for child in branches[position].children where branches[child.branch].open > 0 {
                // Health comes before an even spread.
                if branches[child.branch].sick > 0, branches[child.branch].sound == 0, branches[position].sound > 0 {
                    continue
                }
                let tasks = branches[child.branch].tasks
                if next.map({ (tasks, child.value) < (branches[$0.branch].tasks, $0.value) }) ?? true { next = child }
            }
            guard let next else { return nil }
            position = next.branch
        }
        guard let candidate = branches[position].heap.popMin() else { return nil }
        walk(from: position) { branch in
            branch.count(candidate, -1)
            branch.tasks += 1
        }
        return candidate
    }

    /// Like `take()`, with an extra candidate that is valid only for this task.
    mutating func take(or own: Candidate?) -> Candidate? {
        guard let own else { return take() }
        put(own)
        let best = take()
        if best?.index != own.index, let leaf = leaf(of: own.index) {
            branches[leaf].heap = Heap(branches[leaf].heap.unordered.filter { $0.index != own.index })
            walk(from: leaf) { $0.count(own, -1) }
        }
        return best
    }

    private mutating func child(of parent: Int, value: String) -> Int {
        if let known = branches[parent].childrenByValue[value] { return known }
        branches.append(Branch(parent: parent))
        let index = branches.count - 1
        branches[parent].children.append((value, index))
        branches[parent].childrenByValue[value] = index
        return index
    }

    private mutating func walk(from leaf: Int, _ change: (inout Branch) -> Void) {
        var position: Int? = leaf
        while let index = position {
            change(&branches[index])
            position = branches[index].parent
        }
    }
}

extension Node {
    /// The node's value of a spread label or property; empty if the node lacks it.
    func value(of preference: String) -> String {
        switch preference {
        case "node.id": return id.description
        case "node.hostname": return hostname
        case "node.role": return "\(spec.role)"
        default: break
        }
        let prefixes: [(String, [String: String])] = [
            ("node.labels.", spec.labels), ("engine.labels.", description?.engineLabels ?? [:]),
        ]
        for (prefix, labels) in prefixes where preference.hasPrefix(prefix) {
            return labels[String(preference.dropFirst(prefix.count))] ?? ""
        }
        return ""
    }
}
