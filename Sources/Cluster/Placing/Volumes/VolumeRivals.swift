public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// Applies ``SecondWriter`` to a request, and stores the result as `Service.rivals`. Agents start no task beside a rival's.
///
/// The decision is made once, when a service gets the volume. So services that share one go on doing so through
/// updates, restarts and upgrades, in whatever order their tasks start.
public struct VolumeRivals {
    private let tables: ClusterTables
    private let isReviewed: Bool
    private let givers: [String]

    /// - Parameters:
    ///   - isReviewed: the client checks the running writers of the service's stack itself.
    ///   - givers: the names of services from which the client is about to take the volumes.
    public init(_ tables: ClusterTables, isReviewed: Bool = false, givers: [String] = []) {
        (self.tables, self.isReviewed, self.givers) = (tables, isReviewed, givers)
    }

    /// A user's changes, with the rivals of each service that gets a volume or gives one up.
    ///
    /// - Parameter plan: all changes of the request, if it takes several transactions.
    public func marking(_ changes: [Change], of plan: [Change]? = nil) -> [Change] {
        guard changes.contains(where: { $0.writtenService.map(changesStores) ?? false }) else { return changes }
        var future = Dictionary(uniqueKeysWithValues: tables.services.sorted.map { ($0.id, $0) })
        let written = (plan ?? changes).compactMap(\.writtenService)
        for service in written { future[service.id] = service }
        for case .delete(.service(let id), _) in plan ?? changes { future[id] = nil }
        var result = changes
        for (index, change) in changes.enumerated() {
            guard var service = change.writtenService, changesStores(service) else { continue }
            let (found, partners) = judge(service, among: future)
            let kept = service.rivals.filter { future[$0] != nil || !tables.tasks(of: $0).isEmpty }
            service.rivals = Set(kept).subtracting(partners).union(found).union(heirs(of: service, among: future))
                .sorted()
            result[index] =
                tables.services[service.id] == nil
                ? .create(.service(service)) : .update(.service(service), bySpec: true)
            // The service once handed a volume to these, and now shares one with them.
            for id in partners where written.count == 1 {
                guard var partner = future[id], partner.rivals.contains(service.id) else { continue }
                partner.rivals.removeAll { $0 == service.id }
                result.append(.update(.service(partner), bySpec: false))
            }
        }
        return result
    }

    /// Warnings about the rivals that the service's tasks would wait for without end, and about twins that they join.
    public func warnings(for service: Service) -> [String] {
        guard !service.spec.sharesVolumes else { return [] }
        let rivals = marking([.update(.service(service), bySpec: true)]).first?.writtenService?.rivals ?? []
        let waits = rivals.compactMap { id -> String? in
            guard let other = tables.services[id]?.spec, !other.sharesVolumes, !givers.contains(other.name),
                other.mode != .replicated(0), let store = service.spec.task.stores(sharedWith: other.task).first
            else { return nil }
            let choice =
                service.spec.task.container.servesDatabase(in: store.own)
                ? "give each database its own volume"
                : "allow both with the service label \(WrittenStore.sharingLabel)=true"
            return "service \(other.name) also writes to \(store.own.source), so only one of the two runs on a node: "
                + "remove the other, or \(choice)"
        }
        let gained = gains(of: service)
        if gained.isEmpty { return waits }
        return waits
            + tables.services.sorted.compactMap { other -> String? in
                guard other.id != service.id, !rivals.contains(other.id), !other.spec.sharesVolumes,
                    !other.spec.mode.isJob, !givers.contains(other.spec.name),
                    let store = service.spec.task.stores(sharedWith: other.spec.task).first(where: {
                        gained.contains($0.own) && [.warns, .waits].contains(verdict(service, other, $0))
                    })
                else { return nil }
                return "services \(service.spec.name) and \(other.spec.name) run the same program, and both write to "
                    + "\(store.own.source): remove one if its files allow only one writer, or confirm this with the "
                    + "service label \(WrittenStore.sharingLabel)=true"
            }
    }

    /// The value of `Service.joinedWriters` for a new service. Docker's client does not say whether the stack's other
    /// services are still in its file, and shows no warning of a creation. So a service that was renamed and changed looks
    /// like an added worker: it starts, and gets advice.
    public func joinedWriters(of service: Service) -> [ServiceID] {
        let task = service.spec.task
        guard !isReviewed, !task.stack.isEmpty, !task.writtenStores.isEmpty, !service.spec.mode.isJob else { return [] }
        return tables.services.sorted.filter { other in
            guard other.spec.task.stack == task.stack else { return false }
            return task.stores(sharedWith: other.spec.task).contains { store in
                service.spec.writer(of: store.own).resembles(other.spec.writer(of: store.other))
                    && hasRun(other, on: store.own, reaching: .running)
            }
        }.map(\.id)
    }

    private func changesStores(_ service: Service) -> Bool {
        let had = tables.services[service.id]?.spec.task.writtenStores ?? []
        return !gains(of: service).isEmpty || had.count > service.spec.task.writtenStores.count
    }

    /// The services that have yet to start on a volume which this one gives up. Docker's client updates the services of a
    /// stack in any order, so they may have got it a moment ago.
    private func heirs(of service: Service, among future: [ServiceID: Service]) -> [ServiceID] {
        guard let former = tables.services[service.id]?.spec.task, !service.spec.mode.isJob else { return [] }
        return future.values.filter { other in
            guard other.id != service.id, !other.spec.mode.isJob, !former.stores(sharedWith: other.spec.task).isEmpty,
                service.spec.task.stores(sharedWith: other.spec.task).isEmpty
            else { return false }
            return !tables.tasks(of: other.id).contains {
                $0.status.state == .running && !former.stores(sharedWith: $0.spec).isEmpty
            }
        }.map(\.id)
    }

    private func gains(of service: Service) -> [WrittenStore] {
        if service.spec.mode.isJob { return [] }
        let had = tables.services[service.id]?.spec.task.writtenStores ?? []
        return service.spec.task.writtenStores.filter { !had.contains(where: $0.overlaps) }
    }

    private func judge(_ service: Service, among future: [ServiceID: Service]) -> (Set<ServiceID>, [ServiceID]) {
        let gained = gains(of: service)
        func shared(_ other: TaskSpec) -> [(own: WrittenStore, other: WrittenStore)] {
            service.spec.task.stores(sharedWith: other).filter { gained.contains($0.own) }
        }
        var rivals: Set<ServiceID> = []
        var partners: [ServiceID] = []
        for other in future.values where other.id != service.id && !other.spec.mode.isJob {
            let all = service.spec.task.stores(sharedWith: other.spec.task)
            let pairs = shared(other.spec.task)
            if pairs.isEmpty { continue }
            // If they have shared another volume before, that decision stands.
            let isNewPair = pairs.count == all.count
            if isNewPair || givers.contains(other.spec.name),
                pairs.contains(where: { verdict(service, other, $0) == .waits })
            {
                rivals.insert(other.id)
            } else if isNewPair {
                partners.append(other.id)
            }
        }
        // `stack run` may have opened a database before its first deployment.
        for other in future.values where other.job?.lease?.service == other.id {
            let (own, theirs) = (service.spec.task.container, other.spec.task.container)
            let pairs = shared(other.spec.task).filter { own.servesDatabase(in: $0.own) }
            if !pairs.isEmpty,
                other.spec.labels[CommandLease.label] == service.spec.name
                    || pairs.contains(where: { theirs.servesDatabase(in: $0.other) })
            {
                rivals.insert(other.id)
            }
        }
        // The last tasks of services that are removed, or have given the volume up.
        tables.tasks.forEachUnordered { task in
            guard !task.status.state.isTerminal, task.serviceID != service.id else { return }
            // A mount without a name may be bound to the volume, which only its task shows.
            let isBound = task.volumeBindings.contains { binding in
                guard let store = gained.first(where: { $0.source == binding.volume }) else { return false }
                return future[task.serviceID] == nil
                    || service.spec.task.container.servesDatabase(in: store)
                        && task.spec.container.servesDatabase(at: binding.target)
            }
            guard !shared(task.spec).isEmpty || isBound && !isMutant("BOUND_RIVAL_IGNORED") else { return }
            let staying = future[task.serviceID].map { service.spec.task.stores(sharedWith: $0.spec.task) } ?? []
            if staying.isEmpty { rivals.insert(task.serviceID) }
        }
        return (rivals, partners.sorted())
    }

    private func verdict(_ service: Service, _ other: Service, _ store: (own: WrittenStore, other: WrittenStore))
        -> SecondWriter.Verdict
    {
        SecondWriter.verdict(
            for: service.spec.writer(of: store.own), beside: other.spec.writer(of: store.other),
            standing(of: other, beside: service, on: store.own))
    }

    private func standing(of other: Service, beside service: Service, on store: WrittenStore) -> SecondWriter.Standing {
        if givers.contains(other.spec.name) { return .leaving }
        let isOfStack = !service.spec.task.stack.isEmpty && service.spec.task.stack == other.spec.task.stack
        let isIdle = other.wantedMode == .replicated(0)
        if isReviewed, isOfStack, !isIdle { return .accepted }
        return .unstated {
            // Docker's client creates the services of a file one by one, and does not say that they belong together.
            let isOwner = isOfStack ? isIdle && !isReviewed || hasRun(other, on: store) : keepsData(other, in: store)
            return SecondWriter.Use(
                isOwner: isOwner, isProtected: tables.isProtected(store.source, by: [service.spec, other.spec]))
        }
    }

    /// A binding does not tell: it precedes the first task.
    private func hasRun(_ service: Service, on store: WrittenStore, reaching state: TaskState = .starting) -> Bool {
        tables.tasks(of: service.id).contains {
            $0.status.state >= state && $0.spec.writtenStores.contains(where: store.overlaps)
        }
    }

    /// Whether the service's spec or a `VOLUME` of its image declares that.
    private func keepsData(_ service: Service, in store: WrittenStore) -> Bool {
        service.spec.keepsDatabase
            || tables.nodes.sorted.contains { $0.volumes.named(store.source)?.service == service.id }
    }
}

extension ClusterTables {
    /// The twins that run on one node and write to the same files, oldest first, by volume or folder.
    public var runningTwins: [String: [ServiceSpec]] { runningWriters { _, _, areTwins in areTwins } }

    /// Like ``runningTwins``, for the other pairs of `Service.joinedWriters`.
    public var runningJoinedWriters: [String: [ServiceSpec]] {
        runningWriters { one, other, areTwins in
            !areTwins && (one.joinedWriters.contains(other.id) || other.joinedWriters.contains(one.id))
        }
    }

    private func runningWriters(where isPair: (Service, Service, _ areTwins: Bool) -> Bool) -> [String: [ServiceSpec]] {
        var writers: [String: [(service: Service, store: WrittenStore, nodes: Set<NodeID>)]] = [:]
        for service in services.sorted where !service.spec.mode.isJob && !service.spec.sharesVolumes {
            for store in service.spec.task.writtenStores {
                let running = activeTasks(of: service.id).filter { [.starting, .running].contains($0.status.state) }
                writers[store.source, default: []].append((service, store, Set(running.compactMap(\.nodeID))))
            }
        }
        return writers.compactMapValues { all -> [ServiceSpec]? in
            var twins: [Service] = []
            for own in all where twins.last?.id != own.service.id {
                let writer = own.service.spec.writer(of: own.store)
                let hasTwin = all.contains { other in
                    other.service.id != own.service.id && !own.nodes.isDisjoint(with: other.nodes)
                        && own.store.overlaps(other.store)
                        && isPair(
                            own.service, other.service, writer.hasFiles(of: other.service.spec.writer(of: other.store)))
                }
                if hasTwin { twins.append(own.service) }
            }
            return twins.isEmpty ? nil : twins.sorted { $0.meta.createdAt < $1.meta.createdAt }.map(\.spec)
        }
    }

    /// The value of `ClusterTask.rivals` for a service's tasks.
    public func rivals(of id: ServiceID) -> [ServiceID] {
        guard let service = services[id] else { return [] }
        let spec = service.spec
        let others = spec.sharesVolumes ? [] : service.rivals.filter { services[$0]?.spec.sharesVolumes != true }
        // A mount without a name may be bound to a named volume, which its node does not guard as an anonymous one.
        let isUnnamed =
            spec.localVolumeTie == .firm
            && service.volumeBindings.contains { $0.kind == .inherited && spec.mount(of: $0) == nil }
        return spec.awaitsFormerWriter || isUnnamed ? others + [id] : others
    }
}

extension ServiceSpec {
    /// Whether a task starts only after the stopping tasks of its slot have exited, as after scaling to 0 and back.
    public var awaitsFormerWriter: Bool {
        !task.writtenStores.isEmpty && localVolumeTie == .firm && (update.order == .stopFirst || keepsDatabase)
    }

    /// Whether updates stop the old task first, whatever their order.
    public var stopsDatabaseFirst: Bool { localVolumeTie == .firm && !sharesVolumes && keepsDatabase }

    /// Whether the spec alone shows that a volume takes only one writer.
    var keepsDatabase: Bool {
        standbyInterval != nil || task.writtenStores.contains { task.container.servesDatabase(in: $0) }
    }

    fileprivate func writer(of store: WrittenStore) -> VolumeWriter {
        VolumeWriter(
            task.container, mode: mode, source: store.source, targets: [store.mount.target],
            servesDatabase: task.container.servesDatabase(in: store))
    }
}

extension Change {
    fileprivate var writtenService: Service? {
        switch self {
        case .create(.service(let service)), .update(.service(let service), _): service
        default: nil
        }
    }
}
