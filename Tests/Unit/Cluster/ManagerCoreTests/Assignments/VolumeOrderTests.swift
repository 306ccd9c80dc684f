import ClusterModel
import ClusterState
import NodeExchange
import Primitives
import Testing

@testable import ManagerCore

/// The orders that nodes get for their volumes.
@Suite struct VolumeOrderTests {
    private var tables = ClusterTables()
    private var index: UInt64 = 0
    private let nodes = (1...3).map { NodeID(value: $0) }
    private let repository = BackupRepository(location: "/mnt/backup", password: "secret")

    init() throws {
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        cluster.repositories = [BackupRepository(location: "/other", password: "other"), repository]
        try apply(.create(.cluster(cluster)))
        for (number, id) in nodes.enumerated() {
            let description = NodeDescription(hostname: "n\(number)", resources: Resources(nanoCPUs: 1, memoryBytes: 1))
            let status = NodeStatus(state: .ready, address: "192.0.2.\(number)")
            try apply(
                .create(.node(Node(id: id, spec: NodeSpec(role: .worker), description: description, status: status))))
        }
    }

    /// - Returns: the nodes that the change may concern.
    @discardableResult
    private mutating func apply(_ change: Change) throws -> [AffectedNodes] {
        index += 1
        let changes = try tables.apply(Transaction([change], time: .zero), at: index).get()
        return changes.map(tables.nodesAffected)
    }

    private func mounts(_ name: String, _ labels: [String: String]) -> [Mount] {
        let definition = VolumeDefinition(labels: labels)
        return [Mount(source: .volume(name: name, copiesImageContent: true, definition: definition), target: "/data")]
    }

    /// Creates a service with a task on the first node.
    private mutating func run(_ volume: String, _ labels: [String: String]) throws -> ClusterTask {
        var spec = ServiceSpec(name: "s\(index)", task: TaskSpec(container: ContainerSpec(image: "db")))
        spec.task.container.mounts = mounts(volume, labels)
        let service = Service(id: ServiceID(value: UInt128(100 + index)), spec: spec)
        let task = ClusterTask(
            id: TaskID(value: UInt128(200 + index)), serviceID: service.id, slot: 2, nodeID: nodes[0], name: "t",
            serviceName: spec.name, serviceVersion: 0, spec: spec.task, status: TaskStatus(state: .assigned))
        try apply(.create(.service(service)))
        try apply(.create(.task(task)))
        return task
    }

    private mutating func keepStandby(for tasks: [ClusterTask]) throws -> VolumeTransfer {
        let transfer = VolumeTransfer(
            id: TransferID(value: 1), volumes: ["data"], source: nodes[0], target: nodes[1], phase: .standby,
            since: .zero,
            slots: tasks.map(VolumeTransfer.Slot.init))
        var cluster = try #require(tables.cluster)
        cluster.transfers = [transfer]
        #expect(try apply(.update(.cluster(cluster), bySpec: false)) == [.everybody])
        return transfer
    }

    private func orders(_ node: Int) -> [VolumeOrder] {
        tables.ownAssignments(of: nodes[node], ingress: []).items.values.compactMap {
            if case .volume(let order) = $0 { order } else { nil }
        }
    }

    @Test mutating func onlyANodeWithATaskOfTheServiceGetsItsRepository() throws {
        let labels = ["swarm.backup": "/mnt/backup/"]
        let task = try run("data-{{.Task.Slot}}", labels.merging(["other": "x"]) { $1 })
        let order = BackupOrder(
            volume: "data-2", service: task.serviceID, labels: labels, repository: repository,
            incarnation: try #require(tables.cluster).incarnation)
        #expect(orders(0) == [.backup(order)] && orders(1) == [])
        #expect(try apply(.delete(.service(task.serviceID), version: nil)) == [.some([nodes[0]])])
        #expect(orders(0) == [])
    }

    @Test mutating func newBackupLabelsReachTheNodeWithoutANewTask() throws {
        let task = try run("data", [:])
        #expect(orders(0) == [])
        var service = try #require(tables.services[task.serviceID])
        service.spec.task.container.mounts = mounts("data", ["swarm.backup": "/mnt/backup"])
        #expect(try apply(.update(.service(service), bySpec: true)) == [.some([nodes[0]])])
        #expect(orders(0).count == 1)
    }

    @Test(arguments: [(nil, false), ("s4", false), ("agent", true)] as [(String?, Bool)])
    mutating func aConfinedServicesCommandForAnotherOneIsMarked(runner: String?, isMarked: Bool) throws {
        func marks(_ orders: [VolumeOrder]) -> [Bool] {
            orders.map {
                if case .backup(let order) = $0 { order.labels[ClusterTask.stackLabel] != nil } else { false }
            }
        }
        var labels = ["swarm.backup": "/mnt/backup", "swarm.backup.before": "dump"]
        labels["swarm.backup.service"] = runner
        let task = try run("data", labels)
        try #require(task.serviceName == "s4")
        #expect(marks(orders(0)) == [false])
        var service = try #require(tables.services[task.serviceID])
        service.spec.task.isConfined = true
        let affected = try apply(.update(.service(service), bySpec: true))
        #expect(marks(orders(0)) == [isMarked])
        #expect(!isMarked || affected == [.some([nodes[0]])])
    }

    @Test mutating func bothEndsOfATransferLearnOfEachOther() throws {
        let transfer = try keepStandby(for: [])
        for (node, peer) in [(0, 1), (1, 0)] {
            let address = try #require(tables.nodes[nodes[peer]]?.agentAddress)
            #expect(
                orders(node) == [
                    .transfer(TransferOrder(transfer: transfer, peerName: "n\(peer)", peerAddress: address))
                ])
        }
        #expect(orders(2) == [])
        #expect(try apply(.observeNode(nodes[1], NodeStatus(state: .ready, address: "192.0.2.9"), nil)) == [.everybody])
    }

    @Test mutating func `A source is told to delete its volume only while the target is heard`() throws {
        var move = try keepStandby(for: [])
        move.phase = .finished
        var cluster = try #require(tables.cluster)
        cluster.transfers = [move]
        try apply(.update(.cluster(cluster), bySpec: false))
        for node in nodes.prefix(2).compactMap({ tables.nodes[$0] }) {
            var description = node.description
            description?.volumes = [NodeVolume(name: "data", usedAt: .zero)]
            try apply(.observeNode(node.id, node.status, description))
        }
        for (state, phase) in [(NodeState.down, VolumeTransfer.Phase.switched), (.ready, .finished)] {
            let status = NodeStatus(state: state, address: "192.0.2.1")
            #expect(try apply(.observeNode(nodes[1], status, nil)) == [.some([nodes[0]])])
            move.phase = phase
            let told: [VolumeTransfer?] = orders(0).map {
                if case .transfer(let order) = $0 { order.transfer } else { nil }
            }
            #expect(told == [move])
        }
    }

    @Test mutating func `A removed node starts no task before its session ends`() throws {
        let task = try run("data", [:])
        try apply(.delete(.node(nodes[0]), version: nil))
        #expect(tables.assigned(task, isHeld: false).desiredState == .ready)
    }

    @Test mutating func everyTaskOnAVolumeWithAStandbyCopyStopsWithoutManagers() throws {
        let tasks = [try run("data", [Standby.label: "30s"]), try run("data", [:]), try run("apart", [:])]
        _ = try keepStandby(for: Array(tasks.prefix(2)))
        let items = tables.ownAssignments(of: nodes[0], ingress: []).items
        let limits = tasks.map {
            if case .task(let told) = items[.task($0.id)] { told.stopsAfter } else { Duration.zero }
        }
        #expect(limits == [Standby.stopAfter, Standby.stopAfter, nil])
    }
}
