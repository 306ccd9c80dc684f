import ClusterModel
import Primitives

/// A node's generic resources that are not assigned to a task.
struct GenericPool: Equatable, Sendable {
    private let all: [String: GenericResource.Amount]
    private var free: [String: GenericResource.Amount]

    init(_ all: [GenericResource]) {
        self.all = Dictionary(all.map { ($0.kind, $0.amount) }, uniquingKeysWith: { $1 })
        free = self.all
    }

    /// The free amount. Negative if the node now has fewer than its tasks hold.
    func count(of kind: String) -> Int64 {
        free[kind].map { GenericResource(kind: kind, amount: $0).count } ?? 0
    }

    /// The resources to assign to a task with these reservations. Enough must be free.
    func choice(for wanted: [GenericResource]) -> [GenericResource] {
        wanted.filter { $0.count > 0 }.map { resource in
            guard case .named(let names)? = free[resource.kind] else { return resource }
            return GenericResource(
                kind: resource.kind, amount: .named(Array(names.prefix(Int(clamping: resource.count)))))
        }
    }

    /// Frees a task's resources for its waiting successor, which gets the same names if possible.
    mutating func giveBack(_ taken: [GenericResource]) {
        for resource in taken {
            switch (free[resource.kind], resource.amount, all[resource.kind]) {
            case (.count(let count)?, _, _):
                free[resource.kind] = .count(count.saturatingAdd(resource.count))
            case (.named(let names)?, .named(let returned), .named(let known)?):
                let own = returned.filter { known.contains($0) && !names.contains($0) }
                free[resource.kind] = .named(own + names)
            default: break
            }
        }
    }

    /// Corrects the double count for two tasks that never run at the same time. Named resources were not counted twice.
    mutating func giveBackCounts(_ one: [GenericResource], and other: [GenericResource]) {
        for resource in one {
            guard case .count(let count)? = free[resource.kind],
                let second = other.first(where: { $0.kind == resource.kind })
            else { continue }
            free[resource.kind] = .count(count.saturatingAdd(min(resource.count, second.count)))
        }
    }

    /// Subtracts a task's resources. The node may have been reconfigured with different or fewer ones since.
    mutating func take(_ taken: [GenericResource]) {
        for resource in taken {
            switch (free[resource.kind], resource.amount) {
            case (.count(let count)?, _):
                free[resource.kind] = .count(count.saturatingSubtract(resource.count))
            case (.named(let names)?, .named(let gone)):
                free[resource.kind] = .named(names.filter { !gone.contains($0) })
            case (.named(let names)?, .count(let count)):
                free[resource.kind] = .named(Array(names.dropFirst(Int(clamping: max(0, count)))))
            case (nil, _): break
            }
        }
    }
}
