import ClusterModel
import NameService
import NodeExchange
import Primitives

/// Decides which tasks reach a service's unready tasks by its names. The resolver and the virtual IPs both follow it.
///
/// The members of a cluster must find each other before they are healthy, but an application that waits until its
/// database accepts connections must not get through early. Only unready tasks and members of a quorum reach any, and
/// only in their own stack.
struct UnreadyPeers: Sendable {
    private struct Target: Sendable {
        var followsUnhealthy = false
        var isLongUnready = false
    }

    private var clients: [TaskID: NetworkEndpoint] = [:]
    /// The services with unready tasks, by stack and name.
    private var targets: [String: [String: Target]] = [:]
    private var traits: [String: ServiceTraits] = [:]
    /// The name and the digest of each service's image. Either makes two images equal: a tag may have been resolved at
    /// different times, and each service's build has a name of its own.
    private var images: [String: Set<Substring>] = [:]

    init() {}

    init(_ view: NetworkView) {
        for endpoint in view.endpoints where endpoint.isUnready || endpoint.isMember {
            clients[endpoint.task] = endpoint
            guard endpoint.isUnready else { continue }
            var target = targets[endpoint.stack]?[endpoint.serviceName] ?? Target()
            if endpoint.followsUnhealthy { target.followsUnhealthy = true }
            if endpoint.isLongUnready { target.isLongUnready = true }
            targets[endpoint.stack, default: [:]][endpoint.serviceName] = target
        }
        for service in view.services where targets[service.stack] != nil {
            guard let known = service.traits else { continue }
            traits[service.name] = known
            images[service.name] = Set(known.image.split(separator: "@"))
        }
    }

    /// Nil if the task reaches only ready tasks.
    func access(of task: TaskID) -> NameTable.UnreadyAccess? {
        guard let client = clients[task], let candidates = targets[client.stack] else { return nil }
        let own = client.serviceName
        let awaited = dependencies(of: own)
        let isStuck = client.isLongUnready || client.followsUnhealthy
        let shown = candidates.filter { name, target in
            // A view that was stored before 0.7.0 has no traits.
            guard name != own, let ours = traits[own], let theirs = traits[name] else { return true }
            if ours.memberGroup != nil, ours.memberGroup == theirs.memberGroup { return true }
            if !awaited.contains(name), images[own]?.isDisjoint(with: images[name] ?? []) == false { return true }
            // The two may be waiting for each other.
            return target.followsUnhealthy || isStuck && target.isLongUnready && !theirs.isDatabase
        }
        return NameTable.UnreadyAccess(ownService: own, services: Set(shown.keys))
    }

    /// Includes indirect dependencies, such as the database of a migration.
    private func dependencies(of service: String) -> Set<String> {
        var found: Set<String> = []
        var open = [service]
        while let next = open.popLast() {
            open += (traits[next]?.dependencies ?? []).filter { found.insert($0).inserted }
        }
        return found
    }
}

/// Measures how long each replica has been unready, by this node's clock. The time runs on through restarts, because a
/// program may exit whenever it cannot reach its peer.
struct UnreadyTimes {
    private struct Replica: Hashable {
        var network: NetworkID
        /// The task's name without its id.
        var name: Substring

        init(of endpoint: NetworkEndpoint) {
            let task = endpoint.taskName
            (network, name) = (endpoint.network, task[..<(task.lastIndex(of: ".") ?? task.endIndex)])
        }
    }

    private struct Wait {
        var deadline: Instant
        /// Set while the replica has no running task.
        var expiry: Instant?
    }

    private var waits: [Replica: Wait] = [:]
    /// When the next endpoint becomes ``NetworkEndpoint/isLongUnready``.
    private(set) var nextChange: Instant?

    mutating func mark(_ endpoints: inout [NetworkEndpoint], now: Instant) {
        let end = now + .seconds(NetworkLimits.unreadyDeadlockSeconds)
        let former = waits.filter { now < $0.value.expiry ?? end }
        waits = former.mapValues { Wait(deadline: $0.deadline, expiry: $0.expiry ?? end) }
        for endpoint in endpoints where !waits.isEmpty && endpoint.isServing { waits[Replica(of: endpoint)] = nil }
        nextChange = nil
        for index in endpoints.indices where endpoints[index].isUnready {
            let replica = Replica(of: endpoints[index])
            // A stored view has the marks of the daemon before.
            let deadline = former[replica]?.deadline ?? (endpoints[index].isLongUnready ? now : end)
            waits[replica] = Wait(deadline: deadline)
            endpoints[index].isLongUnready = deadline <= now
            if now < deadline { nextChange = min(deadline, nextChange ?? deadline) }
        }
    }
}
