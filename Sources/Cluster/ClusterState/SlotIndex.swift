import ClusterModel
internal import HashTreeCollections
import Primitives

/// The ids of the tasks in each slot. Consecutive slots of a service share a page: they usually change together, and the
/// map of pages is small enough to stay in the processor's cache.
struct SlotIndex: Sendable {
    private static let slotsPerPage: UInt64 = 32

    /// The key is a page's first slot. A page ends with its last slot that has tasks.
    private var pages: TreeDictionary<TaskSlot, [SlotTasks]> = [:]

    private static func place(of slot: TaskSlot) -> (page: TaskSlot, offset: Int) {
        let offset = slot.number % slotsPerPage
        var page = slot
        page.number -= offset
        return (page, Int(offset))
    }

    subscript(slot: TaskSlot) -> SlotTasks {
        let (key, offset) = SlotIndex.place(of: slot)
        guard let page = pages[key], offset < page.count else { return .none }
        return page[offset]
    }

    mutating func insert(_ id: TaskID, in slot: TaskSlot) {
        let (key, offset) = SlotIndex.place(of: slot)
        func insert(into page: inout [SlotTasks]) {
            while page.count <= offset { page.append(.none) }
            page[offset].insert(id)
        }
        insert(into: &pages[key, default: []])
    }

    mutating func remove(_ id: TaskID, in slot: TaskSlot) {
        let (key, offset) = SlotIndex.place(of: slot)
        func isEmptyAfterRemoval(from page: inout [SlotTasks]) -> Bool {
            if offset < page.count { page[offset].remove(id) }
            while page.last?.count == 0 { page.removeLast() }
            return page.isEmpty
        }
        if isEmptyAfterRemoval(from: &pages[key, default: []]) { pages[key] = nil }
    }

    /// The slots that have tasks.
    var slots: Set<TaskSlot> {
        var found: Set<TaskSlot> = []
        for (first, page) in pages {
            for offset in page.indices where page[offset].count > 0 {
                var slot = first
                slot.number += UInt64(offset)
                found.insert(slot)
            }
        }
        return found
    }

    var taskCount: Int { pages.reduce(0) { $1.value.reduce($0) { $0 + $1.count } } }
    var hasEmptyPage: Bool { pages.contains { $0.value.allSatisfy { $0.count == 0 } } }
}

/// Avoids allocating a set for the common slot with one task.
enum SlotTasks {
    case none
    case one(TaskID)
    case several(TreeSet<TaskID>)

    var ids: [TaskID] {
        switch self {
        case .none: []
        case .one(let id): [id]
        case .several(let ids): Array(ids)
        }
    }

    var count: Int {
        switch self {
        case .none: 0
        case .one: 1
        case .several(let ids): ids.count
        }
    }

    mutating func insert(_ id: TaskID) {
        switch self {
        case .none: self = .one(id)
        case .one(let other) where other == id: break
        case .one(let other): self = .several([other, id])
        case .several(var ids):
            self = .none
            ids.insert(id)
            self = .several(ids)
        }
    }

    mutating func remove(_ id: TaskID) {
        switch self {
        case .none: break
        case .one(let other): if other == id { self = .none }
        case .several(var ids):
            self = .none
            ids.remove(id)
            self = ids.count == 1 ? ids.first.map(SlotTasks.one) ?? .none : .several(ids)
        }
    }
}
