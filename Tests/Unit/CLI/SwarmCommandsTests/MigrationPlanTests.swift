import DockerSchema
import Testing

@testable import DockerMigration
@testable import StackClient
@testable import SwarmClient

@Suite struct MigrationPlanTests {
    private static func decoded<Value: Decodable>(_ text: String) throws -> Value {
        try DockerJSON.decode(answer: text.utf8)
    }

    /// Two nodes, n1 and n2, whose IDs begin with `prefix`.
    private static func cluster(_ prefix: String) throws -> MigrationCluster {
        var cluster = MigrationCluster()
        cluster.manager = prefix + "1"
        for number in 1...2 {
            cluster.nodes.append(
                try decoded(
                    """
                    {"ID": "\(prefix)\(number)", "Description": {"Hostname": "n\(number)"}, "Status": {"State": "ready"}}
                    """))
            cluster.machines["\(prefix)\(number)"] = MigrationCluster.Machine()
        }
        return cluster
    }

    private static func service(
        _ name: String, volume: String? = nil, network: String? = nil, image: String = "app:1"
    ) throws -> Docker.Service {
        let mounts = volume.map { #"{"Type": "volume", "Source": "\#($0)", "Target": "/data"}"# } ?? ""
        let networks = network.map { #"{"Target": "\#($0)"}"# } ?? ""
        return try decoded(
            """
            {"ID": "\(name)", "Spec": {"Name": "\(name)", "Mode": {"Replicated": {"Replicas": 1}},
              "Labels": {"com.docker.stack.namespace": "\(name.prefix { $0 != "_" })"},
              "TaskTemplate": {"ContainerSpec": {"Image": "\(image)", "Mounts": [\(mounts)]}, "Networks": [\(networks)]}}}
            """)
    }

    private static func task(of service: String, on node: String, _ state: String = "running") throws -> Docker.Task {
        try decoded(
            """
            {"ID": "\(service).\(node)", "ServiceID": "\(service)", "NodeID": "\(node)", "Slot": 1,
              "DesiredState": "\(state == "running" ? state : "shutdown")", "Status": {"State": "\(state)"}}
            """)
    }

    private static func volume(_ name: String) throws -> Docker.Volume {
        try decoded(#"{"Name": "\#(name)", "Driver": "local"}"#)
    }

    /// Docker runs shop_db on n2, and has a volume of its name on both nodes.
    private static func shop() throws -> SpecTranslation {
        var docker = try cluster("d")
        docker.objects.services = [try service("shop_db", volume: "data")]
        docker.tasks = [try task(of: "shop_db", on: "d2")]
        for node in ["d1", "d2"] { docker.machines[node]?.volumes = [try volume("data")] }
        return SpecTranslation(docker: docker, here: try cluster("h"), renamedNodes: [:])
    }

    @Test func onlyTheVolumeOnTheTasksNodeMoves() throws {
        let plan = TakeOverPlan(["shop"], try Self.shop())
        let place = MigrationRecord.Place(docker: "d2", here: "h2")
        #expect(plan.obstacles == [])
        #expect(plan.record.volumes == [MigrationRecord.Volume(place: place, dockerName: "data", name: "data")])
        #expect(plan.record.services.map(\.homes) == [[place]])
        #expect(plan.notes == ["volume data on n1 is not copied for shop_db, which runs elsewhere"])
    }

    @Test func aNodeOutOfReachIsAnObstacle() throws {
        var sides = try Self.shop()
        sides.docker.machines["d2"] = nil
        sides.docker.faults["d2"] = "it is down"
        #expect(
            TakeOverPlan(["shop"], sides).obstacles == [
                "Docker's node n2 may have tasks or data of shop, but it is down"
            ])
    }

    @Test func aWritableFolderWithShiftedOwnersIsAnObstacle() throws {
        var sides = try Self.shop()
        sides.docker.objects.services[0].Spec.TaskTemplate?.ContainerSpec?.Mounts = try Self.decoded(
            """
            [{"Type": "bind", "Source": "/srv/db", "Target": "/db"},
             {"Type": "bind", "Source": "/srv/site", "Target": "/site", "ReadOnly": true}]
            """)
        #expect(TakeOverPlan(["shop"], sides).obstacles == [])
        sides.docker.machines["d2"]?.ownerShift = .remap
        #expect(TakeOverPlan(["shop"], sides).obstacles == [OwnerShift.remap.obstacle("/srv/db on n2", inSwarm: true)])
    }

    @Test func aRemappedVolumeIsAnObstacle() throws {
        var sides = try Self.shop()
        sides.docker.machines["d2"]?.ownerShift = .remap
        #expect(
            TakeOverPlan(["shop"], sides).obstacles == [OwnerShift.remap.obstacle("volume data on n2", inSwarm: true)])
    }

    @Test func theUserOfARootlessDaemonIsNoShiftedOwner() {
        #expect(ShiftedOwners.shiftedRanges(ofMap: "  0  1000  1\n  1  100000  65536\n") == [100_000..<165_536])
        #expect(ShiftedOwners.shiftedRanges(ofMap: "  0  200000  65536\n") == [200_000..<265_536])
        #expect(ShiftedOwners.shiftedRanges(ofMap: "  0  0  4294967295\n") == [])
    }

    @Test func aRecordIsOutdatedOnceItsTaskHasMoved() throws {
        var sides = try Self.shop()
        let record = TakeOverPlan(["shop"], sides).record
        #expect(TakeOverPlan.outdatedServices(of: record, sides) == [])
        sides.docker.tasks = [try Self.task(of: "shop_db", on: "d1")]
        #expect(TakeOverPlan.outdatedServices(of: record, sides) == ["shop_db"])
    }

    @Test func anExistingVolumeIsAnObstacle() throws {
        var sides = try Self.shop()
        sides.here.machines["h2"]?.volumes = [try Self.volume("data")]
        #expect(
            TakeOverPlan(["shop"], sides).obstacles.map { $0.hasPrefix("volume data exists here on node n2") } == [true]
        )
    }

    @Test func aRenamedNodeGetsTheVolumesAndTheConstraints() throws {
        var sides = try Self.shop()
        sides.renamedNodes = ["n2": "n1"]
        #expect(TakeOverPlan(["shop"], sides).record.volumes.map(\.place.here) == ["h1"])
        #expect(sides.constraint("node.id == d2") == "node.hostname==n1")
        #expect(sides.constraint("node.hostname!=n2") == "node.hostname!=n1")
        #expect(sides.constraint("node.labels.a == n2") == "node.labels.a == n2")
    }

    @Test func aShareIsMountedInsteadOfCopied() throws {
        var sides = try Self.shop()
        sides.docker.machines["d2"]?.volumes[0].Options = ["type": "nfs"]
        let record = TakeOverPlan(["shop"], sides).record
        #expect(record.volumes == [])
        let spec = try Migration.specs(record, sides, placeholder: Migration.missing)[0].spec
        #expect(spec.containerMounts.map(\.VolumeOptions?.DriverConfig?.Options) == [["type": "nfs"]])
    }

    @Test func networksAndVolumesTieStacksTogether() throws {
        var sides = try Self.shop()
        sides.docker.objects.services += [
            try Self.service("backup_job", volume: "data", network: "net"),
            try Self.service("proxy_web", network: "net"),
            try Self.service("blog_web"),
        ]
        #expect(sides.docker.groups(ignoring: []) == [["backup", "proxy", "shop"]])
        #expect(TakeOverPlan(["proxy"], sides).obstacles.count == 1)
        #expect(TakeOverPlan(["proxy"], sides, splitsNetworks: true).obstacles == [])
        #expect(
            TakeOverPlan(["shop"], sides, splitsNetworks: true).obstacles == [
                "shop shares the volume data with backup: name both"
            ])
    }

    @Test func aFinishedServiceGetsNoReplicas() throws {
        var sides = try Self.shop()
        sides.docker.objects.services = [try Self.service("shop_once")]
        sides.docker.objects.services[0].Spec.TaskTemplate?.RestartPolicy =
            try Self.decoded(#"{"Condition": "none"}"#) as Docker.RestartPolicy
        sides.docker.tasks = [try Self.task(of: "shop_once", on: "d1", "complete")]
        let specs = try Migration.specs(TakeOverPlan(["shop"], sides).record, sides, placeholder: Migration.missing)
        #expect(specs.map(\.spec.Mode?.Replicated?.Replicas) == [0])
    }

    @Test func resumingReversesStoppingAndKeepsUnknownFields() throws {
        let spec: JSONValue = [
            "Future": 1, "Mode": ["Replicated": ["Replicas": 3]], "EndpointSpec": ["Ports": [["TargetPort": 80]]],
            "TaskTemplate": ["Placement": ["Constraints": ["node.role==worker"]]],
        ]
        let entry = MigrationRecord.Service(
            id: "a", name: "a", replicas: 3, constraints: ["node.role==worker"],
            ports: [Docker.PortConfig(TargetPort: 80)])
        let stopped: JSONValue = [
            "Future": 1, "Mode": ["Replicated": ["Replicas": 0]], "EndpointSpec": [:],
            "TaskTemplate": ["Placement": ["Constraints": ["node.role==worker", "node.id==moved-by-swarmctl"]]],
        ]
        #expect(try entry.stopped(spec) == stopped)
        #expect(try entry.stopped(stopped) == stopped)
        #expect(try entry.resumed(stopped, pins: []) == spec)
    }

    @Test func pinsAllowOnlyTheNodesWithData() throws {
        let nodes = try Self.cluster("a").nodes + Self.cluster("b").nodes
        #expect(MigrationRecord.Service.pins(to: ["a2"], among: nodes) == ["node.id==a2"])
        #expect(MigrationRecord.Service.pins(to: ["a1", "b1"], among: nodes) == ["node.id!=a2", "node.id!=b2"])
        #expect(MigrationRecord.Service.pins(to: [], among: nodes) == [])
    }

    @Test func aSecretCountsOnlyIfItIsACopyOfDockers() throws {
        var sides = try Self.shop()
        sides.docker.objects.secrets = [try Self.decoded(#"{"ID": "new", "Spec": {"Name": "key"}}"#)]
        #expect(ObjectPlan(sides, for: nil, usesExisting: false).secrets.map(\.ID) == ["new"])
        sides.here.objects.secrets = [
            try Self.decoded(#"{"Spec": {"Name": "key", "Labels": {"swarm.migration.origin": "old"}}}"#)
        ]
        #expect(ObjectPlan(sides, for: nil, usesExisting: false).obstacles.count == 1)
        #expect(ObjectPlan(sides, for: nil, usesExisting: true).obstacles == [])
        sides.here.objects.secrets[0].Spec.Labels = [ObjectPlan.originLabel: "new"]
        let plan = ObjectPlan(sides, for: nil, usesExisting: false)
        #expect(plan.obstacles == [] && plan.secrets == [])
    }

    @Test func aReturnNamesChangesAndNeedsItsVolumes() throws {
        var sides = try Self.shop()
        let record = TakeOverPlan(["shop"], sides).record
        sides.here.objects.services = [try Self.service("shop_db", volume: "data")]
        sides.here.tasks = [try Self.task(of: "shop_db", on: "h2")]
        sides.here.machines["h2"]?.volumes = [try Self.volume("data")]
        var plan = ReturnPlan(record, sides, companions: ["shop"], splitsNetworks: false)
        #expect(plan.obstacles + plan.losses == [])
        sides.here.objects.services = [try Self.service("shop_db", volume: "data", image: "app:2")]
        sides.here.machines["h2"]?.volumes = []
        plan = ReturnPlan(record, sides, companions: ["shop"], splitsNetworks: false)
        #expect(plan.losses == ["service shop_db would get Docker's former image"])
        #expect(plan.obstacles.map { $0.hasPrefix("volume data is no longer on node n2") } == [true])
    }

    @Test func anInterruptedReturnDoesNotOverwriteWhatDockerWritesAgain() throws {
        var sides = try Self.shop()
        let record = TakeOverPlan(["shop"], sides).record
        #expect(ReturnPlan.overwrites(record, sides.docker).map { $0.hasPrefix("service shop_db was") } == [true])
        sides.docker.tasks = [try Self.task(of: "shop_db", on: "d2", "shutdown")]
        #expect(ReturnPlan.overwrites(record, sides.docker) == [])
    }

    @Test func aNewerJournalIsRefusedWithBothVersions() throws {
        var config: Docker.Payload = try Self.decoded(
            #"{"Spec": {"Name": "m", "Labels": {"swarm.migration.phase": "moved"}}}"#)
        var record = TakeOverPlan(["shop"], try Self.shop()).record
        config.Spec.Data = DockerJSON.base64(try DockerJSON.encode(record))
        #expect(try MigrationJournal(config).record == record)
        record.version = 2
        config.Spec.Data = DockerJSON.base64(try DockerJSON.encode(record))
        let failure = #expect(throws: CommandFailure.self) { try MigrationJournal(config) }
        #expect(failure?.message.contains("has version 2, and this swarmctl reads 1") == true)
    }
}
