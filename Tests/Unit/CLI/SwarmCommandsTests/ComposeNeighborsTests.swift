import ClusterModel
import Compose
import DockerSchema
import Testing

@testable import StackClient

/// A deployment names the Compose projects whose data or ports it would miss.
@Suite struct ComposeNeighborsTests {
    private static let file = """
        services:
          db:
            image: db
            volumes: ["data:/data", "./files:/files", "./conf:/conf:ro", "share:/share", "/run/app.sock:/app.sock"]
            ports: ["8080:80", "127.0.0.1:5432:5432"]
        volumes:
          data:
          share: {driver_opts: {type: nfs, device: ":/share"}}
        """
    private static let takeOver = "`swarmctl migrate compose --take-over shop`"

    private func stack(_ name: String = "shop", in folder: String = "/srv/shop", file: String = file) throws
        -> ComposeNeighbors
    {
        var loader = ComposeLoader(stack: name, environment: [:], folder: folder, readFile: { _ in [] })
        loader.namingFolder = folder
        return ComposeNeighbors(plan: try loader.load([ComposeFile(name: "c.yml", bytes: Array(file.utf8))]))
    }

    /// - Parameter mounts: each as `SOURCE:TARGET[:ro]`.
    private func daemon(
        _ mounts: String..., port: Docker.Port? = nil, project: String? = "shop", service: String = "db",
        state: String = "running", isDocker: Bool = true
    ) -> Docker.DaemonContent {
        let labels = project.map {
            [ComposeLabels.project: $0, ComposeLabels.service: service, ComposeLabels.folder: "/srv/\($0)"]
        }
        var container = Docker.ContainerSummary(
            Id: "1", Names: ["/old"], Image: "db", ImageID: "", Command: "", Created: 0, State: state, Status: "",
            Labels: labels ?? [:])
        container.Ports = port.map { [$0] } ?? []
        container.Mounts = mounts.map { text in
            let parts = text.split(separator: ":").map(String.init)
            let isBind = text.hasPrefix("/")
            var mount = Docker.MountPoint(
                mountType: isBind ? "bind" : "volume", Source: isBind ? parts[0] : "/volumes/\(parts[0])/_data",
                Destination: parts[1], RW: parts.count == 2)
            mount.Name = isBind ? nil : parts[0]
            return mount
        }
        return Docker.DaemonContent(isDocker: isDocker, containers: [container])
    }

    private func leftOver(_ name: String) -> Docker.DaemonContent {
        let volume = Docker.Volume(Name: name, Mountpoint: "", CreatedAt: nil, Labels: [ComposeLabels.project: "shop"])
        return Docker.DaemonContent(isDocker: true, volumes: [volume])
    }

    @Test func aProjectStopsTheFirstDeploymentAndLaterGetsOneHint() throws {
        let port = Docker.Port(IP: "0.0.0.0", PrivatePort: 80, PublicPort: 8080, portType: "tcp")
        let docker = daemon("shop_data:/data", "0a1b:/cache", "shop_share:/share", "/srv/shop/files:/files", port: port)
        var new = try stack()
        #expect(new.losses(about: docker).map(\.consent) == [.newVolumes, .sharedVolumes])
        #expect(new.hints(about: docker).map { $0.contains("Docker: old holds port 8080/tcp. ") } == [true])
        new.deployed = new.plan.services.map { Docker.ServiceSpec($0.spec) }
        #expect(
            new.findings(about: docker) == [
                "Compose project shop runs under Docker: the stack does not get the data in the volume at /cache of old, "
                    + "volume shop_data; old also writes to /srv/shop/files; old holds port 8080/tcp. To move the project "
                    + "here with its data, run \(Self.takeOver) instead of deploying it"
            ])
    }

    @Test func theNameOrTheFolderRelatesAProjectWithTheSameService() throws {
        let docker = daemon("shop_data:/data")
        #expect(try stack("shop", in: "/opt/new").findings(about: docker).count == 1)
        #expect(try stack("prod").findings(about: docker).count == 1)
        #expect(try stack("prod").findings(about: daemon("shop_data:/data", service: "other")).isEmpty)
        var elsewhere = try stack("prod", in: "/mnt/v2")
        #expect(elsewhere.findings(about: docker).isEmpty)
        elsewhere.resolve = { $0.replacing("/srv/shop", with: "/mnt/v2") }
        #expect(elsewhere.findings(about: docker).count == 1)
    }

    @Test func aVolumeOfTheOwnDaemonIsSharedAndNotMissed() throws {
        let running = daemon("shop_data:/data", isDocker: false)
        #expect(
            try stack().findings(about: running).first?.contains("node: old also writes to volume shop_data. ") == true)
        let stopped = daemon("shop_data:/data", "/srv/shop/files:/files", state: "exited", isDocker: false)
        #expect(try stack().findings(about: stopped).isEmpty)
        #expect(try stack("prod").findings(about: stopped).first?.contains("the data in volume shop_data. ") == true)
    }

    @Test(arguments: ["shop", "prod"]) func aStoppedProjectCountsUntilTheStackHasItsOwnData(name: String) throws {
        for docker in [daemon("shop_data:/data", state: "exited"), leftOver("shop_data")] {
            var new = try stack(name)
            #expect(
                new.findings(about: docker).first?.contains("`docker compose up -d` and then \(Self.takeOver)") == true)
            new.volumes = ["\(name)_data"]
            #expect(new.findings(about: docker).isEmpty)
            #expect(new.findings(about: daemon("shop_data:/data")).count == 1)
        }
        #expect(try stack(name).findings(about: leftOver("shop_unused")).isEmpty)
        var deployed = try stack(name)
        #expect(deployed.findings(about: daemon("0a1b:/cache", state: "exited")).count == 1)
        deployed.deployed = deployed.plan.services.map { Docker.ServiceSpec($0.spec) }
        #expect(deployed.findings(about: daemon("0a1b:/cache", state: "exited")).isEmpty)
    }

    @Test func aTakeOverGetsNoHintUnlessTheProjectRunsAgain() throws {
        var (takeOver, next) = (try stack(), try stack())
        takeOver.plan.services[0].spec.labels[OwnLabel.migrationOrigin.name] = "shop"
        #expect(takeOver.findings(about: daemon("shop_data:/data")).isEmpty)
        next.deployed = takeOver.plan.services.map { Docker.ServiceSpec($0.spec) }
        #expect(next.findings(about: daemon("shop_data:/data", state: "exited")).isEmpty)
        #expect(next.findings(about: leftOver("shop_data")).isEmpty)
        #expect(next.findings(about: daemon("shop_data:/data")).count == 1)
        (next.deployed, next.volumes) = ([], ["shop_data"])
        #expect(next.findings(about: daemon("shop_data:/data", "0a1b:/cache", state: "exited")).isEmpty)
    }

    @Test(arguments: [
        ("::", 8080, "tcp", true), ("10.0.0.1", 8080, "tcp", true), ("0.0.0.0", 8080, "udp", false),
        ("0.0.0.0", 5432, "tcp", true), ("127.0.0.1", 5432, "tcp", true), ("10.0.0.1", 5432, "tcp", false),
        ("0.0.0.0", 443, "tcp", false),
    ])
    func anyProjectMayHoldAPort(address: String, number: Int, transport: String, isHeld: Bool) throws {
        let port = Docker.Port(IP: address, PrivatePort: 1, PublicPort: UInt16(number), portType: transport)
        let hints = try stack().findings(about: daemon(port: port, project: "blog"))
        #expect(
            hints.map { $0.contains("old holds port \(number)/\(transport). Stop the project") }
                == (isHeld ? [true] : []))
    }

    @Test func aRouteNeedsThePortsOfTheFrontDoor() throws {
        let routed = try stack(file: "services: {web: {image: web, x-http: {host: a.test, port: 80}}}")
        let port = Docker.Port(PrivatePort: 443, PublicPort: 443, portType: "tcp")
        #expect(routed.findings(about: daemon(port: port, project: "proxy")).count == 1)
    }

    @Test func anyContainerOfDockerCountsIfBothWriteToAFolder() throws {
        var new = try stack()
        let writer = daemon("/srv/shop/files:/in", project: nil)
        #expect(
            new.findings(about: writer).first?.hasPrefix("Docker's container old also writes to /srv/shop/files, ")
                == true
        )
        for mount in ["/srv/shop/files:/in:ro", "/srv/shop/conf:/in", "/run/app.sock:/in", "/:/host", "shop_data:/in"] {
            #expect(new.findings(about: daemon(mount, project: nil)).isEmpty)
        }
        #expect(new.findings(about: daemon("/srv/shop/files:/in", project: nil, state: "exited")).isEmpty)
        new.plan.services[0].spec.labels[WrittenStore.sharingLabel] = "true"
        #expect(new.findings(about: writer).isEmpty)
    }
}

extension ComposeNeighbors {
    /// The losses as texts, and then the hints.
    fileprivate func findings(about daemon: Docker.DaemonContent) -> [String] {
        losses(about: daemon).map { "\($0.summary). \($0.remedy)" } + hints(about: daemon)
    }
}
