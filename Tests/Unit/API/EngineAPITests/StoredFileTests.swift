import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import NIOCore
import NIOEmbedded
import Primitives
import Testing

@testable import EnginePorts
@testable import FileAPI

/// Answers a listing with an entry that is named after the grant and the path. Every volume has a backup of each stack.
struct GrantEcho: StoredFilePort {
    func list(_ path: [String], in grant: FileGrant, after: String?, limit: Int) -> Docker.FileList {
        let name: String = "\(grant.name) \(grant.root.pathText) \(path.pathText) confined=\(grant.isConfined)"
        return Docker.FileList(Entry: Docker.FileEntry(Name: name.replacing("/", with: "|"), Kind: .folder))
    }

    func read(_ path: [String], in grant: FileGrant, asArchive: Bool) -> (Docker.FileEntry, ArchiveBody) { Self.file }

    func checkUpload(to path: [String], in grant: FileGrant, _ options: FileUploadOptions) {}

    func write(
        _ body: UploadBody, to path: [String], in grant: FileGrant, _ options: FileUploadOptions
    ) -> Docker.FileUploaded { Docker.FileUploaded() }

    func change(_ path: [String], in grant: FileGrant, _ change: StoreChange) {}

    func backups(in repository: BackupRepository) -> [StoredBackup] {
        ["shop", "bank"].map { stack in
            var backup = StoredBackup(
                id: "of-\(stack)", repository: repository.name, volume: "shop_part", host: "n2", time: .zero)
            backup.labels = [ClusterTask.stackLabel: stack]
            return backup
        }
    }

    func list(
        _ path: [String], in backup: StoredBackup, of repository: BackupRepository, after: String?, limit: Int
    ) -> Docker.FileList { Docker.FileList(Entry: Self.file.0) }

    func read(
        _ path: [String], in backup: StoredBackup, of repository: BackupRepository, asArchive: Bool
    ) -> (Docker.FileEntry, ArchiveBody) { Self.file }

    private static var file: (Docker.FileEntry, ArchiveBody) {
        (Docker.FileEntry(Name: "a", Kind: .file), AsyncThrowingStream<ByteBuffer, any Error> { $0.finish() })
    }
}

/// The worker has the volumes, so their requests are forwarded. The task of `shop_files` runs on the manager.
@Suite struct StoredFileTests {
    private static let far: String = "/nodes/\(TwoTeams.workerID)/files"
    private static let near: String = "/nodes/\(NodeID(value: 77))/files"

    private func serve(_ body: @escaping @Sendable (TwoTeams) async throws -> Void) async throws {
        func volume(_ name: String, _ target: String, readOnly: Bool = false, subpath: String = "") -> Mount {
            let source: Mount.Source = .volume(name: name, copiesImageContent: true)
            return Mount(source: source, target: target, readOnly: readOnly, subpath: subpath)
        }
        func service(_ id: UInt128, _ name: String, _ mounts: [Mount], isConfined: Bool = true) -> ClusterObject {
            var task = TaskSpec(container: ContainerSpec(image: "shop/web:1"))
            task.container.mounts = mounts
            task.isConfined = isConfined
            let spec = ServiceSpec(name: name, labels: [ClusterTask.stackLabel: "shop"], task: task)
            return .service(Service(id: ServiceID(value: id), spec: spec))
        }
        let names: [String] = ["bank_vault", "shop_part", "shop_read", "shop_slot1", "shop_uploads", "shop_wild"]
        let description = NodeDescription(
            hostname: "n2", resources: Resources(), engineVersion: EngineVersion.current.description,
            volumes: names.map { NodeVolume(name: $0, usedAt: .zero, usedBy: "shop_files.1") })
        let bind: Mount.Source = .bind(path: "/srv/shop", propagation: .rprivate, createsSource: false)
        var record = StackRecord(id: StackID(value: 9), name: "shop")
        record.policy = try StackPolicy().changed(adding: [Allowance(.bind, "/srv/shop")], removing: [])
        let objects: [ClusterObject] = [
            .stack(record),
            .node(
                Node(
                    id: TwoTeams.workerID, spec: NodeSpec(role: .worker), description: description,
                    status: NodeStatus(state: .ready, address: "10.1.0.2"))),
            service(
                3000, "shop_files",
                [
                    volume("shop_uploads", "/u"), volume("shop_read", "/r", readOnly: true),
                    volume("shop_part", "/p", subpath: "own"), volume("shop_slot{{.Task.Slot}}", "/s"),
                    Mount(source: bind, target: "/var/lib/mysql"),
                ]),
            service(4000, "shop_old", [volume("shop_wild", "/w")], isConfined: false),
        ]
        try await TwoTeams.serve { teams in
            var cluster: Cluster = try #require(try await teams.cluster.tables().cluster)
            cluster.repositories = [BackupRepository(location: "/backups", password: "x")]
            let changes: [Change] = objects.map { .create($0) } + [.update(.cluster(cluster), bySpec: false)]
            _ = try await teams.cluster.propose(Transaction(changes, time: teams.cluster.now()))
            try await body(teams)
        }
    }

    @Test func onlyDeployersOfTheStackHaveFiles() async throws {
        try await serve { teams in
            var requests: [String] = ["GET /swarm/files?stack=shop", "GET /swarm/files/backups?name=shop_part"]
            for route in ["list", "content"] {
                requests.append("GET /swarm/files/\(route)?name=shop_part&backup=of-shop&path=/own")
            }
            for (root, name) in [(Self.far, "shop_uploads"), (Self.near, "/srv/shop")] {
                for route in ["GET @", "DELETE @", "GET @/content", "PUT @/content", "POST @/rename", "POST @/folder"] {
                    requests.append(route.replacing("@", with: root) + "?name=\(name)&path=/a&to=/b")
                }
            }
            for request in requests {
                for role in TwoTeams.Role.allCases {
                    let status: Int = try await teams.status(role, request)
                    let expected: [Int] = [.deployer, .admin].contains(role) ? [200, 204] : [403]
                    #expect(expected.contains(status), "\(role), \(request): \(status)")
                }
            }
        }
    }

    @Test func aDeployerGetsWhatItsMountsGive() async throws {
        let rows: [(request: String, deployer: Int, admin: Int)] = [
            ("GET @?name=shop_read", 200, 200), ("PUT @/content?name=shop_read&path=/a", 403, 200),
            ("GET @?name=shop_part&path=/own/a", 200, 200), ("GET @?name=shop_part&path=/own/../other", 403, 200),
            ("GET @?name=shop_part&path=/owner", 403, 200),
            ("POST @/rename?name=shop_part&path=/own/a&to=/a", 403, 204), ("GET @?name=shop_slot1", 200, 200),
            ("GET @?name=shop_wild", 403, 200), ("GET @?name=bank_vault", 403, 200),
            ("GET @?name=/srv/shop", 403, 200), ("GET @?name=/etc", 403, 404),
            ("GET /swarm/files/list?name=shop_part&backup=of-shop&path=/other", 403, 200),
            ("GET /swarm/files/list?name=shop_part&backup=of-bank&path=/own", 404, 200),
        ]
        try await serve { teams in
            for row in rows {
                let request: String = row.request.replacing("@", with: Self.far)
                let deployer: Int = try await teams.status(.deployer, request)
                let admin: Int = try await teams.status(.admin, request)
                #expect([deployer, admin] == [row.deployer, row.admin], "\(request)")
            }
        }
    }

    @Test func theNodeGetsTheManagersGrantAndNoOther() async throws {
        try await serve { teams in
            let own: String = #"{"name":"x","origin":"","deploy":[],"view":[],"isAdministrator":true}"#
            let text: String = try await teams.text(
                .deployer, "GET \(Self.far)?name=shop_part&path=/own/a",
                headers: "X-Swarm-Caller: \(own.percentEncoded)\r\n")
            #expect(text.contains("shop_part |own |a confined=true"), "\(text)")
        }
    }

    @Test func theListTellsRootsRefusalsAndDatabases() async throws {
        try await serve { teams in
            let rights = FileRights(of: TwoTeams.Role.deployer.caller, in: try await teams.cluster.tables())
            let stores: [Docker.FileStore] = rights.stores(ofStack: "shop")
            #expect(
                stores.map { "\($0.Node) \($0.Name):\($0.Root)" } == [
                    "n1 /srv/shop:/", "n2 shop_part:/own", "n2 shop_read:/", "n2 shop_slot1:/", "n2 shop_uploads:/",
                    "n2 shop_wild:/",
                ])
            #expect(stores.filter { $0.ReadRefusal != nil }.map(\.Name) == ["shop_wild"])
            #expect(stores.filter { $0.WriteRefusal != nil }.map(\.Name) == ["shop_read", "shop_wild"])
            #expect(stores.flatMap(\.Databases) == ["shop_files"])
        }
    }

    @Test func aVolumeInAMoveIsOnlyRead() async throws {
        try await serve { teams in
            var cluster: Cluster = try #require(try await teams.cluster.tables().cluster)
            cluster.transfers = [
                VolumeTransfer(
                    id: TransferID(value: 1), volumes: ["shop_uploads"], source: TwoTeams.workerID,
                    target: NodeID(value: 77), phase: .copying, since: .zero)
            ]
            let change: Change = .update(.cluster(cluster), bySpec: false)
            _ = try await teams.cluster.propose(Transaction([change], time: teams.cluster.now()))
            let read: Int = try await teams.status(.admin, "GET \(Self.far)?name=shop_uploads")
            let removal: Int = try await teams.status(.admin, "DELETE \(Self.far)?name=shop_uploads&path=/a")
            #expect([read, removal] == [200, 409])
        }
    }

    @Test func onlyAStalledClientIsCutOff() async throws {
        let loop = NIOAsyncTestingEventLoop()
        let channel = NIOAsyncTestingChannel(loop: loop)
        try await channel.connect(to: SocketAddress(unixDomainSocketPath: "/unused"))
        let watch = IdleWatch(channel, timeout: .zero, interval: .seconds(1))
        await loop.advanceTime(by: .seconds(2))
        #expect(channel.isActive)
        watch.beginWaiting()
        await loop.advanceTime(by: .seconds(2))
        #expect(!channel.isActive)
        watch.endWaiting()
    }
}
