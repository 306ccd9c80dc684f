import ClusterModel
import Compose
import Deploying
import DockerSchema
import Testing

@testable import CommandSupport
@testable import ContainerCommands
@testable import DockerMigration
@testable import StackClient
@testable import SwarmClient

/// A machine on which Compose runs projects, and that is a manager too.
private struct ComposeMachine {
    static let anonymous = String(repeating: "a", count: 64)
    static let shop = """
        services:
          db:
            image: postgres:15
            environment: {PASSWORD: $PASSWORD}
            ports: ["127.0.0.1:5432:5432"]
            volumes: ["data:/data", "./uploads:/uploads"]
        volumes: {data: {}}
        """

    var sides: SpecTranslation
    var blank = ComposeRecord(node: "n", isOwnDaemon: false, acceptsDifferences: false)

    /// The project `shop` runs as its file says. Its image declares a volume at /cache.
    init() throws {
        var cluster = MigrationCluster(manager: "n", nodes: [try decoded(#"{"ID": "n"}"#)])
        cluster.machines["n"] = MigrationCluster.Machine()
        sides = SpecTranslation(docker: cluster, here: cluster, renamedNodes: [:])
        sides.docker.machines["n"]?.images["sha256:0123456789abcdef"] = try Self.image("0123456789abcdef")
        sides.docker.machines["n"]?.volumes = try ["shop_data", Self.anonymous].map(Self.volume)
        sides.docker.projectContainers = [try Self.container()]
    }

    static func image(_ id: String) throws -> Docker.Image {
        try decoded(
            """
            {"Id": "sha256:\(id)", "RootFS": {"Layers": ["\(id)"]}, "Config": {"Env": ["PATH=/bin"], "Cmd": ["postgres"]}}
            """)
    }

    static func volume(_ name: String) throws -> Docker.Volume {
        try decoded(#"{"Name": "\#(name)", "Driver": "local"}"#)
    }

    static func container(project: String = "shop") throws -> Docker.Container {
        try decoded(
            """
            {"Id": "\(project)-id", "Name": "/\(project)-db-1", "Image": "sha256:0123456789abcdef",
              "State": {"Status": "running", "Running": true},
              "Config": {"Image": "postgres:15", "Env": ["PASSWORD=hunter2", "PATH=/bin"], "Cmd": ["postgres"], "Labels": {
                "com.docker.compose.project": "\(project)", "com.docker.compose.service": "db",
                "com.docker.compose.container-number": "1"}},
              "HostConfig": {"RestartPolicy": {"Name": "always"},
                "PortBindings": {"5432/tcp": [{"HostIp": "127.0.0.1", "HostPort": "5432"}]}},
              "NetworkSettings": {"Networks": {"shop_default": {}}},
              "Mounts": [{"Type": "volume", "Name": "shop_data", "Destination": "/data", "RW": true},
                {"Type": "volume", "Name": "\(anonymous)", "Destination": "/cache", "RW": true},
                {"Type": "bind", "Source": "/srv/shop/uploads", "Destination": "/uploads", "RW": true}]}
            """)
    }

    static func files(_ text: String = shop, password: String = "hunter2") throws -> StackPlan {
        try ComposeLoader(stack: "shop", environment: ["PASSWORD": password], folder: "/srv/shop") { _ in [] }
            .load([ComposeFile(name: "compose.yml", bytes: Array(text.utf8))])
    }

    func plan(_ text: String = shop, password: String = "hunter2") throws -> ComposePlan {
        let source = ProjectSource(name: "shop", folder: "/srv/shop", files: ["/srv/shop/compose.yml"], envFiles: [])
        let project = ComposeProject(source: source, plan: .success(try Self.files(text, password: password)))
        return ComposePlan([project], blank, sides, sizes: ["shop_data": 5_000_000_000, Self.anonymous: 0])
    }

    /// The cluster's objects after the take-over of a file with one service.
    func deployed(_ text: String = shop) throws -> StackObjects {
        let stack = try plan(text).compose.stack(try Self.files(text), pin: nil)
        var objects = StackObjects().expecting(stack)
        var service: Docker.Service = try decoded(#"{"ID": "db"}"#)
        service.Spec = Docker.ServiceSpec(try objects.wanted(stack.services[0], resolution: .never).spec)
        objects.services = [service]
        return objects
    }
}

private func decoded<Value: Decodable>(_ text: String) throws -> Value { try DockerJSON.decode(answer: text.utf8) }

@Suite struct ComposeMigrationTests {
    @Test func aProjectKeepsItsVolumesNamesAndFolders() throws {
        let plan = try ComposeMachine().plan()
        #expect(plan.obstacles == [])
        #expect(plan.record.copies.map(\.name) == ["shop_db.cache-1", "shop_data"])
        #expect(plan.downtime.contains("5GB"))
        let service = try plan.compose.stack(plan.stacks[0], pin: nil).services[0]
        #expect(
            service.spec.task.container.mounts.compactMap(\.volumeName) == [
                "shop_db.cache-{{.Task.Slot}}", "shop_data",
            ])
        #expect(service.networks[0].aliases.contains("shop-db-1"))
        #expect(service.spec.labels["swarm.sticky"] == "true")
    }

    @Test(arguments: [("./nginx.conf:/etc/nginx.conf:ro", true), ("/etc/localtime:/etc/localtime:ro", false)])
    func aReadOnlyBindOfTheProjectKeepsItsServiceOnTheNode(bind: String, isSticky: Bool) throws {
        let plan = try ComposeMachine().plan(ComposeMachine.shop.replacing("./uploads:/uploads", with: bind))
        let service = try plan.compose.stack(plan.stacks[0], pin: nil).services[0]
        #expect(service.spec.isSticky == isSticky)
    }

    @Test(arguments: [
        ("    ports", "    mem_limit: 50m\n    ports", "mem_limit"), ("127.0.0.1:5432", "5432", "ports"),
        (#""data:/data""#, #""data:/data", "./conf:/conf:ro""#, "volumes./conf"),
        ("    ports", "    command: postgres -d\n    ports", "command"),
        ("    ports", "    user: app\n    ports", "user"),
        ("    ports", "    labels: {host: a}\n    ports", "labels.host"),
        ("    ports", "    network_mode: none\n    x-ports", "ports, networks.shop_default"),
    ])
    func aChangedFileIsAnObstacle(old: String, new: String, setting: String) throws {
        var machine = try ComposeMachine()
        let (text, line) = (
            ComposeMachine.shop.replacing(old, with: new), "container shop-db-1 differs from its files in \(setting)"
        )
        #expect(try machine.plan(text).obstacles.first == line)
        machine.blank.acceptsDifferences = true
        #expect(try machine.plan(text).obstacles == [])
        #expect(try machine.plan(text).notes.contains(line))
    }

    @Test(arguments: [
        ("./uploads", "./files", "/uploads in /srv/shop/uploads"), (#""data:/data", "#, "", "/data in shop_data"),
        (#""data:/data""#, #""data:/data", "./cache:/cache""#, "/cache in an anonymous volume"),
    ])
    func noOptionLetsAServiceStartWithoutItsData(old: String, new: String, mount: String) throws {
        var machine = try ComposeMachine()
        machine.blank.acceptsDifferences = true
        let obstacles = try machine.plan(ComposeMachine.shop.replacing(old, with: new)).obstacles
        #expect(
            obstacles == [
                "container shop-db-1 keeps \(mount), which its files do not mount there: make the files say so"
            ])
    }

    @Test func noOptionStartsAnotherImageOnTheData() throws {
        var machine = try ComposeMachine()
        machine.blank.acceptsDifferences = true
        let obstacles = try machine.plan(ComposeMachine.shop.replacing(":15", with: ":17")).obstacles
        #expect(obstacles.first?.hasPrefix("container shop-db-1 has another image") == true)
    }

    @Test func dockersNetworkIsRemovedOnlyForItsSubnet() throws {
        var machine = try ComposeMachine()
        machine.sides.docker.objects.networks = [try decoded(#"{"Name": "shop_default", "Driver": "bridge"}"#)]
        #expect(try machine.plan().compose.removedNetworks == [])
        let plan = try machine.plan(
            ComposeMachine.shop + "\nnetworks: {default: {ipam: {config: [{subnet: 10.77.0.0/24}]}}}")
        #expect(plan.compose.removedNetworks.map(\.Name) == ["shop_default"])
        #expect(plan.compose.containers[0].endpoints["shop_default"] != nil)
    }

    @Test func aPulledImageKeepsItsDigest() throws {
        var machine = try ComposeMachine()
        #expect(try machine.plan().images.map(\.pinned) == [nil])
        machine.sides.docker.machines["n"]?.images["sha256:0123456789abcdef"]?.RepoDigests = [
            "mirror.example/postgres@sha256:1", "postgres@sha256:2",
        ]
        #expect(try machine.plan().images.map(\.pinned) == ["postgres:15@sha256:2"])
    }

    @Test func aLostVariableIsNamedWithoutItsValue() throws {
        let plan = try ComposeMachine().plan(password: "")
        #expect(plan.obstacles.first == "container shop-db-1 differs from its files in environment.PASSWORD")
        #expect(!plan.report(plan.obstacles).contains("hunter2"))
        #expect(!(try DockerJSON.text(try ComposeMachine().plan().record)).contains("hunter2"))
    }

    @Test func aTagThatMeansAnotherImageHereIsLeftAlone() throws {
        var machine = try ComposeMachine()
        #expect(try machine.plan().images.map(\.name) == ["postgres:15"])
        machine.sides.here.machines["n"]?.images["postgres:15"] = try ComposeMachine.image("0123456789abcdef")
        #expect(try machine.plan().images.map(\.name) == ["postgres:15"])
        machine.sides.here.machines["n"]?.images["postgres:15"] = try ComposeMachine.image("newer")
        #expect(try machine.plan().images.map(\.name) == ["postgres:compose-0123456789ab"])
    }

    @Test func neighborsAndExistingDataAreObstacles() throws {
        var machine = try ComposeMachine()
        machine.sides.docker.projectContainers[0].State.Health = Docker.Health(Status: "unhealthy")
        machine.sides.docker.projectContainers.append(try ComposeMachine.container(project: "proxy"))
        machine.sides.docker.machines["n"]?.containers = [
            try decoded(
                #"{"Id": "x", "Names": ["/backup"], "State": "running", "Mounts": [{"Type": "volume", "Name": "shop_data"}]}"#
            )
        ]
        machine.sides.here.machines["n"]?.volumes = [try ComposeMachine.volume("shop_data")]
        let obstacles = try machine.plan().obstacles
        for start in [
            "shop shares the network shop_default with proxy", "container shop-db-1 is unhealthy",
            "container backup is in no project, and uses the volume shop_data", "volume shop_data exists here",
        ] {
            #expect(obstacles.contains { $0.hasPrefix(start) }, "\(start) in \(obstacles)")
        }
    }

    @Test func aProjectOnSwarmdSharesItsNamedVolumes() throws {
        var machine = try ComposeMachine()
        machine.blank.isOwnDaemon = true
        machine.sides.docker.projectContainers[0].Mounts[1].Name = "task-1f80"
        machine.sides.docker.machines["n"]?.volumes[1].Name = "task-1f80"
        machine.sides.docker.machines["n"]?.volumes[1].Labels = [VolumeName.anonymousLabel: ""]
        machine.sides.here.machines["n"]?.volumes = [try ComposeMachine.volume("shop_data")]
        #expect(try machine.plan().obstacles == [])
        #expect(try machine.plan().record.copies.map(\.name) == ["shop_db.cache-1"])
    }

    /// The spec that a later deployment of the text would send; nil if it would keep the service.
    private static func update(_ text: String, _ objects: StackObjects, _ policy: DeploymentPolicy) throws
        -> ServiceSpec?
    {
        var files = try ComposeMachine.files(text)
        _ = try files.keepTakenOver(objects, policy)
        guard case .update(_, let spec) = try objects.step(for: files.services[0], policy) else { return nil }
        return spec
    }

    @Test func laterDeploymentsKeepWhatTheFilesDoNotSay() throws {
        var machine = try ComposeMachine()
        machine.sides.here.machines["n"]?.images["postgres:15"] = try ComposeMachine.image("newer")
        let (objects, changed) = (try machine.deployed(), DeploymentPolicy(resolution: .changed, prunes: false))
        #expect(try Self.update(ComposeMachine.shop, objects, changed) == nil)
        let upgrade = try #require(try Self.update(ComposeMachine.shop.replacing(":15", with: ":17"), objects, changed))
        #expect(upgrade.task.container.image == "postgres:17")
        #expect(upgrade.task.container.mounts.contains { $0.target == "/cache" && $0.volumeName != nil })
        #expect(upgrade.task.networks[0].aliases.contains("shop-db-1"))
        let newest = try Self.update(ComposeMachine.shop, objects, DeploymentPolicy(resolution: .always, prunes: false))
        #expect(newest?.task.container.image == "postgres:15")
    }

    @Test func anEndedContainerRunsAgainOnlyAfterAChange() throws {
        var machine = try ComposeMachine()
        machine.sides.docker.projectContainers[0].State = Docker.ContainerState(Status: "exited")
        let (objects, policy) = (try machine.deployed(), DeploymentPolicy(resolution: .changed, prunes: false))
        #expect(objects.services[0].Spec.Mode?.Replicated?.Replicas == 0)
        #expect(try Self.update(ComposeMachine.shop, objects, policy) == nil)
        let next = try #require(try Self.update(ComposeMachine.shop.replacing(":15", with: ":17"), objects, policy))
        #expect(next.mode == .replicated(1))
        #expect(next.task.restart.condition == .none)
        let server = ComposeMachine.shop.replacing("    ports", with: "    restart: always\n    ports")
        #expect(try Self.update(server, objects, policy)?.task.restart.condition == .any)
        #expect(TakenOver(of: Docker.ServiceSpec(next))?.isIdle == false)
    }

    @Test func aReturnNamesWhatTheContainersLack() throws {
        var machine = try ComposeMachine()
        let record = try machine.plan().record
        machine.sides.here.objects = try machine.deployed()
        machine.sides.here.machines["n"]?.volumes = try record.volumes.map { try ComposeMachine.volume($0.name) }
        func plan() -> ReturnPlan { ReturnPlan(record, machine.sides, companions: ["shop"], splitsNetworks: false) }
        #expect(plan().obstacles + plan().losses == [])
        machine.sides.here.objects.services[0].Spec.TaskTemplate?.ContainerSpec?.Image = "postgres:17"
        #expect(plan().losses == ["service shop_db would get Docker's former image"])
        // `docker compose down` and `up` give the container a new anonymous volume.
        machine.sides.docker.projectContainers[0].Mounts[1].Name = String(repeating: "b", count: 64)
        machine.sides.docker.machines["n"]?.volumes.append(try ComposeMachine.volume(String(repeating: "b", count: 64)))
        #expect(
            record.compose?.successor(of: ComposeMachine.anonymous, machine.sides.docker)
                == String(repeating: "b", count: 64))
    }

    @Test(arguments: [
        ("2027-01-09T13:00:00.5+01:00", "2027-01-09T12:00:00Z", true), ("", "1970-01-01T00:00:00Z", true),
        ("0001-01-01T00:00:00Z", "1970-01-01T00:00:00Z", true),
        ("2027-01-09T12:00:00+01:00", "2027-01-09T12:00:00Z", false),
    ])
    func anImageIsRecognizedByItsMoment(ofDocker: String, here: String, isSame: Bool) throws {
        var (original, copy) = (try ComposeMachine.image("a"), try ComposeMachine.image("a"))
        original.Id = "sha256:manifest"
        original.Created = ofDocker
        copy.Created = here
        #expect(copy.hasSameFiles(as: original) == isSame)
    }

    @Test func theSourceHasEveryFileForTheNextDeployment() throws {
        var container = try ComposeMachine.container()
        container.Config.Labels?[ComposeLabels.folder] = "/srv/my shop"
        container.Config.Labels?[ComposeLabels.files] = "deploy/base.yml,/etc/shop.yml"
        let source = ProjectSource("shop", [container], files: [], envFiles: []) { $0 == "/srv/my shop/.env" }
        #expect(source.files == ["/srv/my shop/deploy/base.yml", "/etc/shop.yml"])
        #expect(source.envFiles == ["/srv/my shop/.env"])
        #expect(source.deployCommand == "cd '/srv/my shop' && swarmctl stack deploy shop")
        let stated = ["worker": ["all", "jobs"], "debug": ["all"]]
        #expect(ProjectSource.profiles(for: ["db", "worker"], among: stated) == ["jobs"])
    }

    @Test(arguments: [
        ("ExecStart=/usr/bin/docker compose -f /srv/a.yml up -d", true),
        ("@reboot root cd /srv && docker-compose up", true),
        ("# docker compose up", false), ("0 3 * * * docker exec shop-db-1 pg_dump", true),
        ("0 3 * * * docker exec wiki true", false),
    ])
    func unitsAndCronJobsThatUseTheProjectAreFound(text: String, uses: Bool) {
        #expect(ComposeJobs.usesContainers(text, named: ["shop-db-1"]) == uses)
    }
}
