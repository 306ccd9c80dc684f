import Primitives

/// The containers by id, with indexes by name and wake-up time that avoid a full scan at each step.
struct ContainerTable: Sendable {
    private var entries: [ContainerID: PlainContainer] = [:]
    /// One id per name, except that records from before a power failure may share a name.
    private var owners: [String: Set<ContainerID>] = [:]
    private var wakeUps: [ContainerID: Instant] = [:]

    /// Sorted by id.
    var all: [PlainContainer] { entries.values.sorted { $0.record.id < $1.record.id } }

    subscript(id: ContainerID) -> PlainContainer? {
        get { entries[id] }
        set {
            let former = entries[id]?.record.name
            entries[id] = newValue
            wakeUps[id] = newValue?.wakeUp
            let name = newValue?.record.name
            guard name != former else { return }
            if let former, owners[former]?.remove(id) != nil, owners[former]?.isEmpty == true { owners[former] = nil }
            if let name { owners[name, default: []].insert(id) }
        }
    }

    func owner(of name: String) -> ContainerID? { owners[name]?.min() }

    var nextWakeUp: Instant? { wakeUps.values.min() }

    /// The containers whose wake-up time has passed, sorted by id.
    func due(at now: Instant) -> [PlainContainer] {
        wakeUps.filter { $0.value <= now }.keys.sorted().compactMap { entries[$0] }
    }

    /// The first index that disagrees with the entries, or nil.
    var contradiction: String? {
        if wakeUps != entries.compactMapValues(\.wakeUp) { return "the index of timers is outdated" }
        let names = Dictionary(grouping: entries) { $0.value.record.name }.mapValues { Set($0.map(\.key)) }
        return owners == names ? nil : "the index of names is outdated"
    }
}
