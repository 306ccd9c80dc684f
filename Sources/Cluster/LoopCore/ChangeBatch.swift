public import ClusterModel
import ClusterState
public import Primitives

/// Collects changes and packs them into transactions. Changes added together stay in one transaction.
///
/// A round changes each object at most once, since a second change would be based on a stale version. `add` silently
/// drops a unit with such a change.
public struct ChangeBatch {
    private var units: [[Change]] = []
    private var changed: Set<ObjectKey> = []
    public private(set) var count = 0

    public init() {}

    public var isEmpty: Bool { units.isEmpty }
    /// Whether the round has reached its limit; remaining work waits for the next.
    public var isFull: Bool { count >= OrchestrationLimits.changesPerRound }

    public func changes(_ key: ObjectKey) -> Bool { changed.contains(key) }

    public mutating func add(_ unit: Change...) { add(unit) }

    public mutating func add(_ unit: [Change]) {
        if unit.contains(where: { $0.changedKey.map { changed.contains($0) } ?? false }) { return }
        for change in unit { if let key = change.changedKey { changed.insert(key) } }
        units.append(unit)
        count += unit.count
    }

    /// Moves the content out. A copy would make the next ``add(_:)`` copy all changes.
    public mutating func take() -> ChangeBatch { exchange(&self, with: ChangeBatch()) }

    public func transactions(at now: Timestamp) -> [Transaction] { TransactionPacker.transactions(of: units, at: now) }
}

extension Change {
    public static func update(_ task: ClusterTask) -> Change { .update(.task(task), bySpec: false) }

    fileprivate var changedKey: ObjectKey? {
        switch self {
        case .update(let object, _): object.key
        case .delete(let key, _): key
        case .create, .observeTask, .observeNode: nil
        }
    }
}
