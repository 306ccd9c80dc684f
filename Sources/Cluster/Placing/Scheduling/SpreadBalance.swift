import ClusterModel

/// How evenly a service's tasks are spread, by the scheduler's criteria.
public struct SpreadBalance: Sendable {
    /// A node.
    public struct Place: Sendable {
        /// The node's values of the spread labels.
        let branch: [String]
        fileprivate(set) var tasks: Int
        /// Nil if the node has no room for another task.
        let candidate: Candidate?
        let handicap: Handicap
        /// Whether the node violates the service's affinity rules.
        let isWrong: Bool

        init(node: Node, spread: [String], tasks: Int, candidate: Candidate?, handicap: Handicap, isWrong: Bool) {
            branch = spread.map(node.value)
            self.tasks = tasks
            self.candidate = candidate
            self.handicap = handicap
            self.isWrong = isWrong
        }
    }

    private(set) var places: [Place]
    /// The number of tasks under each branch prefix.
    private var counts: [[String]: Int] = [:]

    public init(_ places: [Place]) {
        self.places = places
        for place in places { count(place.tasks, below: place.branch) }
    }

    /// The next move that improves the spread; nil if a new deployment would do no better.
    public var nextMove: (from: Int, to: Int)? {
        let least = places.compactMap { $0.candidate?.handicap }.min()
        for from in sources {
            let better = places.indices.filter { places[$0].handicap == least && isBetter($0, than: from) }
            if let to = better.min(by: { isNext($0, before: $1) }) { return (from, to) }
        }
        return nil
    }

    /// - Parameter place: the destination, already including the moved task.
    public mutating func move(from: Int, to: Int, making place: Place) {
        count(-1, below: places[from].branch)
        places[from].tasks -= 1
        count(1, below: place.branch)
        places[to] = place
    }

    /// The nodes to move tasks from: those that violate an affinity rule, then the fullest of each branch. If no move
    /// from the fullest node improves the spread, none from the rest of its branch does.
    private var sources: [Int] {
        let taken = places.indices.filter { places[$0].tasks > 0 }
        var fullest: [[String]: Int] = [:]
        for index in taken {
            let known = fullest[places[index].branch]
            if known.map({ places[$0].tasks < places[index].tasks }) ?? true { fullest[places[index].branch] = index }
        }
        let ordered = fullest.values.sorted { isEmptier($1, than: $0) ?? ($0 < $1) }
        return taken.filter { places[$0].isWrong } + ordered.filter { !places[$0].isWrong }
    }

    /// Whether moving a task from `place` to `other` improves the spread.
    private func isBetter(_ other: Int, than place: Int) -> Bool {
        guard other != place, places[other].candidate != nil else { return false }
        if places[place].isWrong { return true }
        let (here, there) = (places[place], places[other])
        if there.handicap > here.handicap { return false }
        for depth in here.branch.indices where here.branch[depth] != there.branch[depth] {
            return count(there, to: depth) < count(here, to: depth) - 1
        }
        return there.tasks < here.tasks - 1
    }

    /// Whether the scheduler would prefer `one`. Both must have room.
    private func isNext(_ one: Int, before other: Int) -> Bool {
        if let isEmptier = isEmptier(one, than: other) { return isEmptier }
        guard let first = places[one].candidate, let second = places[other].candidate else { return one < other }
        return first < second
    }

    /// Compares the service's task counts by branch, then by node; nil if they are equal.
    private func isEmptier(_ one: Int, than other: Int) -> Bool? {
        let (a, b) = (places[one], places[other])
        for depth in a.branch.indices where count(a, to: depth) != count(b, to: depth) {
            return count(a, to: depth) < count(b, to: depth)
        }
        return a.tasks == b.tasks ? nil : a.tasks < b.tasks
    }

    private func count(_ place: Place, to depth: Int) -> Int { counts[Array(place.branch[...depth])] ?? 0 }

    private mutating func count(_ tasks: Int, below branch: [String]) {
        for depth in branch.indices { counts[Array(branch[...depth]), default: 0] += tasks }
    }
}
