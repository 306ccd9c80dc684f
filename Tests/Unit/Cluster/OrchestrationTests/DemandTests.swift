import ClusterModel
import ClusterState
import NodeExchange
import Primitives
import Testing

/// Services whose tasks follow the front door's requests.
@Suite struct DemandTests {
    private let waiting = ServiceTraffic(name: "web", open: 1)

    @Test func anIdleServiceSleepsAndKeepsItsSlotsUntilARequestComes() throws {
        var door = try DoorWorld(replicas: 2, [Sleep.label: "1m"])
        try door.pass(seconds: 50)
        try door.pass(seconds: 100, waiting)
        try door.pass(seconds: 58)
        #expect(door.images == ["v1", "v1"])
        try door.pass(seconds: 2)
        #expect(try door.service.isAsleep && door.images == [])
        // Nodes delete the anonymous volumes of tasks that are to be removed.
        #expect(door.world.tables.tasks(of: door.web.id).map(\.desiredState) == [.shutdown, .shutdown])
        door.changeLeader()
        try door.pass(seconds: 2, waiting, nodes: 1)
        #expect(try !door.service.isAsleep && door.world.active(door.web).map(\.slot) == [1, 2])
    }

    @Test(arguments: [false, true]) func onlyAPreviewSleepsAndWakesAsOne(isPreview: Bool) throws {
        let labels = [Sleep.label: "10s", ClusterTask.stackLabel: "p"]
        var door = try DoorWorld(replicas: 1, labels.merging([ServiceSpec.dependenciesLabel: "p_api"]) { $1 })
        var record = StackRecord(id: StackID(value: 900), name: "p")
        record.source = StackSource()
        record.source?.previewOf = isPreview ? "shop" : ""
        try door.world.create(.stack(record))
        let api = try door.world.service("p_api", mode: .replicated(1)) {
            $0.labels = labels.merging([HTTPRoute.label: "api.test"]) { $1 }
            $0.task.httpPorts = [80]
        }
        try door.pass(seconds: 30, waiting)
        #expect(try door.world.stored(api).isAsleep != isPreview)
        try door.pass(seconds: 14)
        #expect(try door.service.isAsleep && door.world.stored(api).isAsleep)
        try door.pass(seconds: 2, waiting)
        #expect(try !door.service.isAsleep && door.world.stored(api).isAsleep != isPreview)
        guard isPreview else { return }
        #expect(try door.world.stored(api).meta.version < door.service.meta.version, "the backend wakes first")
    }

    @Test func aServiceThatARouteAsksAboutLoginsStaysAwake() throws {
        var door = try DoorWorld(replicas: 1, [Sleep.label: "10s", "swarm.http.forward-auth": "http://web:80/verify"])
        try door.pass(seconds: 30)
        #expect(door.images == ["v1"])
    }

    @Test func noServiceFallsAsleepWhileAnEntryNodeIsSilent() throws {
        var door = try DoorWorld(replicas: 1, [Sleep.label: "10s"])
        try door.pass(seconds: 60, nodes: 1)
        try door.world.apply([.observeNode(door.world.nodeIDs[1], NodeStatus(state: .down, since: door.world.now), nil)]
        )
        try door.pass(seconds: 60, nodes: 1)
        #expect(door.images == ["v1"])
    }

    @Test func anUpdateWakesItAndIsRolledBackIfItFails() throws {
        var door = try DoorWorld(replicas: 1, [Sleep.label: "10s"])
        try door.pass(seconds: 14)
        #expect(try door.service.isAsleep)
        door.failing = "v2"
        try door.update { ($0.task.container.image, $0.update.failureAction) = ("v2", .rollback) }
        try door.pass(seconds: 8)
        #expect(door.images == ["v1"])
    }

    @Test func aStoppedServiceStaysStopped() throws {
        var door = try DoorWorld(replicas: 1, [Sleep.label: "10s"])
        try door.pass(seconds: 14)
        try door.update { $0.mode = .replicated(0) }
        try door.pass(seconds: 14)
        try door.pass(seconds: 2, waiting)
        #expect(try !door.service.isAsleep && door.images == [])
    }

    @Test func replicasFollowTheRequestsOfAllEntryNodes() throws {
        var door = try DoorWorld(
            replicas: 1,
            ["swarm.autoscale.max": "9", "swarm.autoscale.requests": "50/s", "swarm.autoscale.down-after": "30s"])
        try door.pass(seconds: 40, ServiceTraffic(name: "web", stable: RequestCounts(requests: 200)))
        #expect(
            try door.service.autoscale?.message
                == "from 1 to 4 replicas: its tasks get 200 requests a second each, the target is 50")
        try door.pass(seconds: 10, ServiceTraffic(name: "web", stable: RequestCounts(requests: 200)))
        try door.pass(seconds: 200, nodes: 1)
        #expect(door.images.count == 4, "the silent node may have all the requests")
        try door.pass(seconds: 100)
        #expect(door.images.count == 1)
    }

    @Test func settingsThatCouldNotWorkAreRefused() throws {
        let door = try DoorWorld(replicas: 1, [Sleep.label: "15m"])
        #expect(door.refusal { _ in } == "")
        #expect(door.refusal { $0.labels[Sleep.label] = "15" }.contains("not a duration"))
        #expect(door.refusal { $0.ports = [PortConfig(targetPort: 22)] }.contains("would not wake it"))
        let refusal = door.refusal {
            $0.labels = ["swarm.autoscale.max": "9", "swarm.autoscale.requests": "50"]
            $0.task.httpPorts = []
        }
        #expect(refusal.contains("give the service a host name"))
    }
}
