import ClusterModel
public import ClusterState
public import Primitives

/// Decides when the leader saves the state for the recovery kit: daily, and once changed settings have come to rest.
public struct StateSchedule: Sendable {
    public static let interval = Duration.seconds(86_400)
    public static let pollInterval = Duration.seconds(3)
    /// The least time between two attempts, after a failed one, and after one that lacked an image.
    static let pause = Duration.seconds(20)
    static let retry = Duration.seconds(300)
    static let imageRetry = Duration.seconds(3600)
    /// How long deployments and further changes can put off the saving of a change.
    static let longestDelay = Duration.seconds(600)

    private var seen: (index: UInt64, settings: UInt64)?
    private var changedAt: Instant?
    private var attemptedAt: Instant?

    public init() {}

    /// Called once in each ``pollInterval``.
    public mutating func isDue(_ tables: ClusterTables, now: Instant, wallClock: Timestamp) -> Bool {
        guard let cluster = tables.cluster, let kit = cluster.kit, !cluster.isDrill else {
            return false
        }
        let before = seen?.settings
        if seen?.index != tables.index { seen = (tables.index, tables.settingsHash) }
        changedAt = seen?.settings == kit.savedSettings ? nil : changedAt ?? now
        func hasWaited(_ time: Duration) -> Bool { attemptedAt.map { $0 + time <= now } ?? true }
        guard hasWaited(kit.status.fault.isEmpty ? Self.pause : Self.retry) else { return false }
        if let changedAt {
            let isAtRest = before == seen?.settings && tables.deployments.sorted.allSatisfy(\.isFinished)
            return isAtRest || changedAt + Self.longestDelay <= now
        }
        if !kit.status.fault.isEmpty { return true }
        if !kit.missingImages.isEmpty { return hasWaited(Self.imageRetry) }
        // A time from a clock that was ahead must not suspend the saving.
        return kit.status.dueAt.map { $0 <= wallClock || $0 > wallClock + Self.interval * 2 } ?? true
    }

    public mutating func onAttempted(now: Instant) { (attemptedAt, changedAt) = (now, nil) }
}

extension ClusterTables {
    /// A hash (FNV-1a) of all that users would miss in an older state. Tasks, statuses and reports do not change it.
    public var settingsHash: UInt64 {
        var sum: UInt64 = 0
        func add(_ bytes: some Sequence<UInt8>) {
            sum &+= bytes.reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
        }
        func add(_ text: String) { add(text.utf8) }
        services.forEachUnordered { if !$0.isCommand { add("\($0.id) \($0.meta.specVersion)") } }
        networks.forEachUnordered { add("\($0.id)") }
        secrets.forEachUnordered { add("\($0.id)") }
        configs.forEachUnordered { add("\($0.id)") }
        volumes.forEachUnordered { add($0.binding.serialized() + ($0.folder?.serialized() ?? [])) }
        users.forEachUnordered { add("\($0.id) \($0.meta.version)") }
        certificates.forEachUnordered { add($0.pem) }
        nodes.forEachUnordered { node in
            add(node.spec.serialized() + Array(node.hostname.utf8))
            for volume in node.description?.volumes ?? [] {
                add("\(node.id) \(volume.name) \(volume.copy == nil) \(volume.data?.isWritten == true)")
            }
        }
        stacks.forEachUnordered { stack in
            let parts = [stack.policy?.serialized(), stack.source?.repository?.serialized(), stack.ageKey]
            add(parts.compactMap(\.self).joined())
            for (name, value) in stack.variables { add("\(stack.name) \(name)=\(value)") }
            if let maintenance = stack.maintenance { add(maintenance.serialized()) }
            if stack.stoppedAt != nil { add("\(stack.name) is stopped") }
        }
        guard let cluster else { return sum }
        var settings = Cluster(
            id: cluster.id, spec: cluster.spec, authority: cluster.authority, tokens: cluster.tokens, addressPools: [],
            unlockKey: cluster.unlockKey, lineage: cluster.lineage, logins: cluster.logins, images: cluster.images,
            repositories: cluster.repositories)
        for index in settings.repositories.indices { settings.repositories[index].check = nil }
        (settings.frontDoor, settings.recovery) = (cluster.frontDoor, cluster.recovery)
        settings.identityProvider = cluster.identityProvider
        settings.blockedPeople = cluster.blockedPeople
        add(settings.serialized())
        // The last state has the single files that a restore has replaced.
        if let restore = cluster.stackRestores.last(where: { $0.phase == .done }) { add("restore \(restore.number)") }
        var scope = cluster.kitScope
        for survey in exchange(&scope.surveys, with: []) {
            for container in survey.containers { add(container.serialized()) }
            for source in survey.sources { add("\(survey.node) \(source.name) \(source.kind) \(source.bytes == nil)") }
        }
        if scope != .blank { add(scope.serialized()) }
        for receiver in cluster.notifications.receivers { add(receiver.name + receiver.target.url) }
        return sum
    }
}
