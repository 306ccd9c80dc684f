import ClusterModel
import ClusterState
import Primitives
import Testing

@Suite struct ClusterTablesTests {
    private var random = SeededRandom(seed: 1)
    private let time = Timestamp(nanoseconds: 5)

    private mutating func service(_ name: String) -> Service {
        Service(
            id: ServiceID(using: &random),
            spec: ServiceSpec(name: name, task: TaskSpec(container: ContainerSpec(image: "busybox"))))
    }

    private mutating func task(of service: Service, on node: NodeID?) -> ClusterTask {
        ClusterTask(
            id: TaskID(using: &random), serviceID: service.id, slot: 1, nodeID: node, name: "t",
            serviceName: service.spec.name, serviceVersion: 0, spec: service.spec.task)
    }

    @Test mutating func createSetsVersionsAndTimes() throws {
        var tables = ClusterTables()
        let web = service("web")
        _ = try tables.apply(Transaction([.create(.service(web))], time: time), at: 7).get()
        let stored = try #require(tables.services[web.id])
        #expect(stored.meta == Meta(version: 7, specVersion: 7, createdAt: time, updatedAt: time))
        #expect(tables.service(named: "web")?.id == web.id)
        #expect(tables.index == 7)
    }

    /// 100,000 tasks have only a few hundred distinct specs, but each task decoded from the log brings its own copy.
    @Test mutating func tasksOfAServiceHaveOneSpecInMemory() throws {
        var tables = ClusterTables()
        let web = service("web")
        let tasks = (0..<3).map { _ in task(of: web, on: nil) }
        let changes = [Change.create(.service(web))] + tasks.map { .create(.task($0)) }
        _ = try tables.apply(Transaction(changes, time: time), at: 1).get()
        var moved = try #require(tables.tasks[tasks[0].id])
        moved.sharedSpec = Shared(web.spec.task)
        moved.desiredState = .shutdown
        _ = try tables.apply(Transaction([.update(.task(moved), bySpec: false)], time: time), at: 2).get()
        #expect(Set(tables.tasks.sorted.map(\.sharedSpec.place)).count == 1)
        var other = task(of: web, on: nil)
        other.spec.container.image = "v2"
        _ = try tables.apply(Transaction([.create(.task(other))], time: time), at: 3).get()
        #expect(tables.tasks[other.id]?.spec.container.image == "v2")
        #expect(Set(tables.tasks.sorted.map(\.sharedSpec.place)).count == 2)
    }

    /// A snapshot is ordered by id, so the tasks of a service's versions alternate.
    @Test mutating func alternatingVersionsShareTheirSpecs() {
        let web = service("web")
        let tasks = (0..<30).map { number in
            var task = task(of: web, on: nil)
            task.spec.container.image = "v\(number % 3)"
            return task
        }
        let tables = ClusterTables(objects: [.service(web)] + tasks.map(ClusterObject.task), index: 1)
        #expect(tables.tasks.sorted == tasks.sorted { $0.id < $1.id })
        #expect(Set(tables.tasks.sorted.map(\.sharedSpec.place)).count == 3)
    }

    @Test mutating func aTransactionWithTooManyChangesChangesNothing() throws {
        var tables = ClusterTables()
        let changes = (0...StateLimits.changesPerTransaction).map { Change.create(.service(service("s\($0)"))) }
        guard case .failure(.tooLarge(let count)) = tables.apply(Transaction(changes, time: time), at: 7) else {
            return #expect(Bool(false), "it was applied")
        }
        #expect(count == StateLimits.changesPerTransaction + 1)
        #expect(tables.services.count == 0 && tables.index == 7)
        let most = Transaction(Array(changes.dropLast()), time: time)
        _ = try tables.apply(most, at: 8).get()
        #expect(tables.services.count == StateLimits.changesPerTransaction)
    }

    /// The first attempt succeeded but its result was lost, and the object is removed before the second attempt.
    @Test mutating func aRetriedCreateDoesNotRecreateARemovedObject() throws {
        var tables = ClusterTables()
        let web = service("web")
        let creation = Transaction([.create(.service(web))], time: time)
        var again = creation
        again.earlierAttempt = 6
        _ = try tables.apply(creation, at: 7).get()
        #expect(tables.apply(again, at: 8) == .failure(.exists(.service(web.id))))
        _ = try tables.apply(Transaction([.delete(.service(web.id), version: nil)], time: time), at: 9).get()
        #expect(tables.apply(again, at: 10) == .failure(.perhapsRemoved(.service(web.id))))
        // The same holds if another service now has the name.
        _ = try tables.apply(Transaction([.create(.service(service("web")))], time: time), at: 11).get()
        #expect(tables.apply(again, at: 12) == .failure(.perhapsRemoved(.service(web.id))))
        // A manager restored from a snapshot decides like the others.
        var restored = ClusterTables(objects: tables.objects, index: tables.index, lastRemoval: tables.lastRemoval)
        #expect(restored.apply(again, at: 13) == .failure(.perhapsRemoved(.service(web.id))))
        // Nothing was removed since this transaction's first attempt, so that attempt did not succeed.
        var later = Transaction([.create(.service(service("db")))], time: time)
        later.earlierAttempt = 9
        _ = try tables.apply(later, at: 13).get()
        // The transaction's own removals do not count.
        let old = try #require(tables.service(named: "db"))
        var swap = Transaction([.delete(.service(old.id), version: nil), .create(.service(service("db")))], time: time)
        swap.earlierAttempt = 13
        _ = try tables.apply(swap, at: 14).get()
        #expect(tables.lastRemoval == 14)
    }

    @Test mutating func theFormatIsAtLeastTheLastReleasesAndOnlyRises() throws {
        var tables = ClusterTables(objects: [], index: 1, format: 1)
        _ = try tables.apply(Transaction([.create(.service(service("web")))], time: time), at: 2).get()
        #expect(tables.format == StateFormat.lastRelease && !tables.isUpgraded)
        var raising = Transaction(time: time)
        for format in [StateFormat.current, StateFormat.lastRelease] {
            raising.raisesFormatTo = format
            _ = try tables.apply(raising, at: tables.index + 1).get()
            #expect(tables.isUpgraded)
        }
    }

    @Test mutating func aManagerIsFoundByItsRaftID() throws {
        var tables = ClusterTables()
        var node = Node(id: NodeID(using: &random), spec: NodeSpec(role: .manager))
        node.manager = ManagerStatus(raftID: 5, address: "10.0.0.1:2377")
        _ = try tables.apply(Transaction([.create(.node(node))], time: time), at: 1).get()
        #expect(tables.roster.node(ofMember: 5)?.id == node.id)
        node = try #require(tables.nodes[node.id])
        node.manager = ManagerStatus(raftID: 6, address: "10.0.0.1:2377")
        _ = try tables.apply(Transaction([.update(.node(node), bySpec: false)], time: time), at: 2).get()
        #expect(tables.roster.node(ofMember: 5) == nil)
        #expect(tables.roster.node(ofMember: 6)?.manager?.address == "10.0.0.1:2377")
    }

    @Test mutating func nodesAreFoundByTheirVolumesAndTheirSilence() throws {
        var tables = ClusterTables()
        let owners = (0..<4).map { _ in ServiceID(using: &random) }
        let first = (0..<12).map { _ in Node(id: NodeID(using: &random), spec: NodeSpec(role: .worker)) }
        _ = try tables.apply(Transaction(first.map { .create(.node($0)) }, time: time), at: 1).get()
        for index in UInt64(2)...80 {
            var node = try #require(tables.nodes.sorted.randomElement(using: &random))
            let volumes = owners.shuffled(using: &random).prefix(Int.random(in: 0...2, using: &random))
                .map { NodeVolume(name: "\($0)", usedAt: time, service: $0) }
            node.description = NodeDescription(hostname: "n", resources: Resources(), volumes: volumes)
            node.status = NodeStatus(state: Bool.random(using: &random) ? .down : .ready)
            node.status.cause = .heartbeatFailure
            let change: Change =
                index.isMultiple(of: 10)
                ? .delete(.node(node.id), version: nil) : .update(.node(node), bySpec: false)
            _ = try tables.apply(Transaction([change], time: time), at: index).get()
            let all = tables.nodes.sorted
            for owner in owners {
                let found = all.filter { $0.description?.volumes?.contains { $0.service == owner } == true }
                #expect(tables.roster.nodes(withVolumesOf: owner).map(\.id) == found.map(\.id))
                #expect(tables.roster.volumeOwners.contains(owner) == !found.isEmpty)
            }
            #expect(tables.roster.unheardNodes.map(\.id) == all.filter { $0.status.state == .down }.map(\.id))
        }
    }

    @Test mutating func managersComeInTheOrderOfTheirRaftIDs() throws {
        var tables = ClusterTables()
        var nodes = (0..<12).map { _ in Node(id: NodeID(using: &random), spec: NodeSpec(role: .worker)) }
        _ = try tables.apply(Transaction(nodes.map { .create(.node($0)) }, time: time), at: 1).get()
        for index in UInt64(2)...60 {
            // Nodes join Raft, leave it, and rejoin with other Raft IDs.
            var node = try #require(tables.nodes.sorted.randomElement(using: &random))
            let isMember = Bool.random(using: &random)
            node.manager = isMember ? ManagerStatus(raftID: .random(in: 1...99, using: &random), address: "a") : nil
            let isTaken = node.manager.flatMap { tables.roster.node(ofMember: $0.raftID) } != nil
            let changes: [Change] = isTaken ? [] : [.update(.node(node), bySpec: false)]
            _ = try tables.apply(Transaction(changes, time: time), at: index).get()
            nodes = tables.nodes.sorted.filter { $0.manager != nil }
            #expect(
                tables.roster.managers.map(\.id)
                    == nodes.sorted { ($0.manager?.raftID ?? 0) < ($1.manager?.raftID ?? 0) }.map(\.id))
        }
    }

    @Test mutating func staleUpdateChangesNothing() throws {
        var tables = ClusterTables()
        let web = service("web")
        let other = service("other")
        _ = try tables.apply(Transaction([.create(.service(web))], time: time), at: 7).get()
        let result = tables.apply(
            Transaction([.create(.service(other)), .update(.service(web), bySpec: true)], time: time), at: 8)
        #expect(result == .failure(.stale(.service(web.id), expected: 0, found: 7)))
        #expect(tables.services.count == 1)
        #expect(tables.service(named: "other") == nil)
        #expect(tables.index == 8)
    }

    @Test mutating func internalUpdateKeepsTheSpecVersion() throws {
        var tables = ClusterTables()
        let web = service("web")
        _ = try tables.apply(Transaction([.create(.service(web))], time: time), at: 7).get()
        let stored = try #require(tables.services[web.id])
        _ = try tables.apply(Transaction([.update(.service(stored), bySpec: false)], time: time), at: 8).get()
        #expect(tables.services[web.id]?.meta.version == 8)
        #expect(tables.services[web.id]?.meta.specVersion == 7)
    }

    @Test func aRemovedNetworkFreesItsNameAndEmitsOneRemoveEvent() throws {
        var tables = ClusterTables()
        func apply(_ change: Change) -> Result<[StateChange], TransactionRefusal> {
            tables.apply(Transaction([change], time: time), at: tables.index + 1)
        }
        let first = Network(id: NetworkID(value: 1), spec: NetworkSpec(name: "net"))
        let second = Network(id: NetworkID(value: 2), spec: NetworkSpec(name: "net"))
        func event(_ result: Result<[StateChange], TransactionRefusal>) throws -> ClusterEvent.Action? {
            try result.get().first.flatMap { ClusterEvent($0, in: tables.roster, at: time) }?.action
        }
        #expect(try event(apply(.create(.network(first)))) == .create)
        #expect(apply(.create(.network(second))) == .failure(.nameTaken(kind: "network", name: "net")))
        let removal = try #require(tables.networks[first.id]).removal
        #expect(try event(apply(removal)) == .remove)
        #expect(tables.network(named: "net") == nil)
        #expect(try event(apply(.create(.network(second)))) == .create)
        #expect(try event(apply(.delete(.network(first.id), version: nil))) == nil)
        #expect(tables.network(named: "net")?.id == second.id)
    }

    @Test mutating func namesAreUniqueAndFreedByRename() throws {
        var tables = ClusterTables()
        let web = service("web")
        _ = try tables.apply(Transaction([.create(.service(web))], time: time), at: 1).get()
        let twin = service("web")
        #expect(
            tables.apply(Transaction([.create(.service(twin))], time: time), at: 2)
                == .failure(.nameTaken(kind: "service", name: "web")))
        var renamed = try #require(tables.services[web.id])
        renamed.spec.name = "www"
        _ = try tables.apply(Transaction([.update(.service(renamed), bySpec: true)], time: time), at: 3).get()
        _ = try tables.apply(Transaction([.create(.service(twin))], time: time), at: 4).get()
        #expect(tables.service(named: "web")?.id == twin.id)
    }

    @Test mutating func indexesFollowTasks() throws {
        var tables = ClusterTables()
        let web = service("web")
        let first = NodeID(using: &random)
        let second = NodeID(using: &random)
        var task = task(of: web, on: first)
        _ = try tables.apply(
            Transaction([.create(.service(web)), .create(.task(task))], time: time), at: 1
        ).get()
        #expect(tables.tasks(on: first).map(\.id) == [task.id])
        task = try #require(tables.tasks[task.id])
        task.nodeID = second
        _ = try tables.apply(Transaction([.update(.task(task), bySpec: false)], time: time), at: 2).get()
        #expect(tables.tasks(on: first).isEmpty)
        #expect(tables.tasks(on: second).map(\.id) == [task.id])
        _ = try tables.apply(Transaction([.delete(.task(task.id), version: nil)], time: time), at: 3).get()
        #expect(tables.tasks(of: web.id).isEmpty)
        #expect(tables.tasks.count == 0)
    }

    @Test mutating func demotionRevokesTheRaftIDAndRemovalRevokesTheNode() throws {
        var tables = ClusterTables()
        let cluster = Cluster(id: ClusterID(using: &random), addressPools: [])
        let node = Node(
            id: NodeID(using: &random), spec: NodeSpec(role: .manager),
            manager: ManagerStatus(raftID: 7, address: "10.0.0.1:2377"))
        _ = try tables.apply(
            Transaction([.create(.cluster(cluster)), .create(.node(node))], time: time), at: 1
        ).get()
        let before = try #require(tables.cluster)
        var demoted = try #require(tables.nodes[node.id])
        demoted.manager = nil
        _ = try tables.apply(Transaction([.update(.node(demoted), bySpec: false)], time: time), at: 2).get()
        #expect(tables.roster.isRevoked(member: 7) && !tables.roster.isRevoked(node.id))
        _ = try tables.apply(Transaction([.delete(.node(node.id), version: nil)], time: time), at: 3).get()
        #expect(tables.roster.isRevoked(node.id))
        // A write based on the earlier settings succeeds and keeps the revocations.
        var changed = before
        changed.spec.taskHistoryLimit = 9
        _ = try tables.apply(Transaction([.update(.cluster(changed), bySpec: true)], time: time), at: 4).get()
        #expect(tables.cluster?.revocations == [.member(7), .node(node.id)])
    }

    @Test mutating func theOldestRevocationIsForgottenAtTheLimit() throws {
        var tables = ClusterTables()
        let cluster = Cluster(id: ClusterID(using: &random), addressPools: [])
        _ = try tables.apply(Transaction([.create(.cluster(cluster))], time: time), at: 1).get()
        let former = Node(
            id: NodeID(using: &random), spec: NodeSpec(role: .worker), manager: ManagerStatus(raftID: 7, address: "a:1")
        )
        let changes: [Change] = [.create(.node(former)), .delete(.node(former.id), version: nil)]
        _ = try tables.apply(Transaction(changes, time: time), at: 2).get()
        var nodes: [NodeID] = []
        for index in 0..<StateLimits.revocations {
            let node = Node(id: NodeID(using: &random), spec: NodeSpec(role: .worker))
            nodes.append(node.id)
            let changes: [Change] = [.create(.node(node)), .delete(.node(node.id), version: nil)]
            _ = try tables.apply(Transaction(changes, time: time), at: UInt64(index + 3)).get()
        }
        #expect(tables.cluster?.revocations.count == StateLimits.revocations)
        #expect(!tables.roster.isRevoked(former.id) && !tables.roster.isRevoked(nodes[0]))
        #expect(tables.roster.isRevoked(nodes[1]))
        // Revocations of Raft members are kept longest.
        #expect(tables.roster.isRevoked(member: 7))
    }

    @Test mutating func snapshotRestoresEverything() throws {
        var tables = ClusterTables()
        let web = service("web")
        let task = task(of: web, on: NodeID(using: &random))
        _ = try tables.apply(
            Transaction([.create(.service(web)), .create(.task(task))], time: time), at: 1
        ).get()
        let restored = ClusterTables(objects: tables.objects, index: tables.index)
        #expect(Array(restored.objects) == Array(tables.objects))
        #expect(restored.index == tables.index)
        #expect(restored.tasks(of: web.id) == tables.tasks(of: web.id))
    }

    /// Snapshots of the same state are byte-identical on all managers.
    @Test mutating func objectsComeByKindThenByID() throws {
        let services = (0..<20).map { service("service \($0)") }
        let tasks = services.map { task(of: $0, on: NodeID(using: &random)) }
        let nodes = (0..<20).map { _ in Node(id: NodeID(using: &random), spec: NodeSpec(role: .worker)) }
        let cluster = Cluster(id: ClusterID(value: 1), addressPools: [], subnetPrefixLength: 24)
        let config = Config(id: ConfigID(value: 1), name: "config", data: [1])
        let secret = Secret(id: SecretID(value: 1), name: "secret", data: [1])
        let network = Network(id: NetworkID(value: 1), spec: NetworkSpec(name: "network"))
        let first: [ClusterObject] = [.cluster(cluster)] + nodes.sorted { $0.id < $1.id }.map(ClusterObject.node)
        let middle: [ClusterObject] = [.network(network), .secret(secret), .config(config)]
        let last =
            services.sorted { $0.id < $1.id }.map(ClusterObject.service)
            + tasks.sorted { $0.id < $1.id }.map(ClusterObject.task)
        let all = first + middle + last
        var tables = ClusterTables()
        for object in all.shuffled(using: &random) { tables.restore(CollectionOfOne(object)) }
        #expect(Array(tables.objects) == all)
        #expect(Array(ClusterTables().objects).isEmpty)
    }

    @Test mutating func observationsMoveForwardAndSurviveAManagersWrite() throws {
        var tables = ClusterTables()
        let web = service("web")
        let created = task(of: web, on: NodeID(using: &random))
        _ = try tables.apply(Transaction([.create(.task(created))], time: time), at: 1).get()
        let read = try #require(tables.tasks[created.id])
        for (index, state) in [TaskState.running, .preparing].enumerated() {
            let observation = Change.observeTask(created.id, TaskStatus(state: state))
            _ = try tables.apply(Transaction([observation], time: time), at: UInt64(index + 2)).get()
        }
        #expect(tables.tasks[created.id]?.status.state == .running)
        var stopped = read
        stopped.desiredState = .shutdown
        _ = try tables.apply(Transaction([.update(.task(stopped), bySpec: false)], time: time), at: 4).get()
        #expect(tables.tasks[created.id]?.desiredState == .shutdown)
        #expect(tables.tasks[created.id]?.status.state == .running)
    }
}
