import ClusterModel
import Testing

@testable import Compose

@Suite struct DataFolderTests {
    private static let data = "db: {image: a, volumes: ['./data:/d']}"

    private func bind(_ path: String) -> [Mount] {
        [Mount(source: .bind(path: path, propagation: .rprivate, createsSource: false), target: "/d")]
    }

    private func volume(_ name: String) -> [Mount] {
        [Mount(source: .volume(name: name, copiesImageContent: true), target: "/d")]
    }

    /// The fate of each mount. By default a laptop deploys, and no machine has any of the folders.
    private func fates(_ services: String = Self.data, ships: Bool = false, _ change: (inout DataFolders) -> Void)
        throws -> [String]
    {
        var plan = try load("x-ship-files: \(ships)\nservices: {\(services)}")
        var folders = DataFolders()
        (folders.recorded, folders.isRemote) = ([:], true)
        for bind in plan.services.flatMap(\.relativeBinds) {
            folders.sources[bind.path] = .missing
            folders.absent.insert(bind.path)
        }
        change(&folders)
        _ = folders.chooseVolumes(in: &plan)
        guard folders.markBinds(in: &plan).refusals.isEmpty else { return ["refused"] }
        return plan.services.map(\.spec).flatMap { spec in
            spec.task.container.mounts.map { mount -> String in
                if let name = mount.folderName { return "\(name)/\(mount.subpath)" }
                return spec.createdBindTargets.contains(mount.target) ? "created" : "bind"
            }
        }
    }

    @Test func onlyShortBindsThatTheStackWritesToAreCreated() throws {
        let mounts = "'/w/x:/a', '/w/x:/b:ro', '/w:/c:ro', '/w/x/f:/d:ro', {type: bind, source: /l, target: /e}"
        #expect(try web("volumes: [\(mounts)]").createdBinds == ["/a", "/b", "/c"])
    }

    @Test func aLaptopGetsAVolumeOnlyForWhatNoMachineHas() throws {
        #expect(try fates { _ in } == ["app_folder.data/"])
        #expect(try fates { $0.isRemote = false } == ["created"])
        #expect(try fates { $0.absent = [] } == ["created"])
        #expect(try fates { $0.sources["/srv/stack/data"] = .folder } == ["bind"])
        #expect(try fates { $0.sources["/srv/stack/data"] = .file } == ["bind"])
    }

    @Test func shippingGetsAVolumeOnlyForANewFolder() throws {
        #expect(try fates(ships: true) { $0.absent = [] } == ["app_folder.data/"])
        #expect(try fates(ships: true) { $0.recorded = nil } == ["bind"])
        #expect(try fates(ships: true) { $0.recorded = ["app_renamed": bind("/old")] } == ["bind"])
        #expect(try fates(ships: true) { $0.running = ["app_db": volume("app_data")] } == ["bind"])
        #expect(try fates("a: {image: a, volumes: ['./a.conf:/a.conf']}", ships: true) { _ in } == ["bind"])
    }

    @Test func anEmptyFolderNeverReplacesData() throws {
        #expect(try fates { $0.running = ["app_db": bind("/old")] } == ["refused"])
        #expect(try fates { $0.recorded = ["app_db": bind("/old")] } == ["refused"])
        #expect(try fates { $0.running = ["app_db": volume("app_data")] } == ["refused"])
        #expect(try fates { $0.recorded = ["app_db": volume("app_folder.old")] } == ["app_folder.old/"])
    }

    @Test(arguments: [false, true])
    func anExistingEmptyFolderIsRefusedOnlyAfterACreatedOne(isCreated: Bool) throws {
        let found = try fates {
            ($0.absent, $0.empty) = ([], ["/srv/stack/data"])
            $0.running = ["app_db": bind("/old")]
            if isCreated { $0.created = ["/old"] }
        }
        #expect(found == [isCreated ? "refused" : "bind"])
    }

    @Test func aNewFolderDoesNotGetTheVolumeOfARenamedOne() throws {
        let services = Self.data + ", old: {image: a, volumes: ['./moved:/d']}"
        let found = try fates(services) {
            $0.running = ["app_old": volume("app_folder.data")]
            $0.pairs = [FolderPair(path: "./moved", home: FolderHome(volume: "app_folder.data"))]
        }
        #expect(found == ["app_folder.data_/", "app_folder.data/"])
    }

    @Test(arguments: [true, false])
    func twoPathsNeverShareAVolume(hasPairs: Bool) throws {
        let found = try fates("db: {image: a, volumes: ['./new:/d', './old:/e']}", ships: true) {
            $0.running = ["app_db": volume("app_folder.old")]
            $0.pairs = hasPairs ? [FolderPair(path: "./old", home: FolderHome(volume: "app_folder.old"))] : nil
        }
        #expect(found == ["app_folder.new/", "app_folder.old/"])
    }

    @Test func differentFoldersGetDifferentValidNames() throws {
        let names = try web("volumes: ['./a/b:/1', './a.b:/2', './ab:/3', '../ab:/4', './ä b:/5', '.:/6']")
            .relativeBinds.map(\.volume)
        #expect(Set(names).count == 6 && names[0] == "app_folder.a.b")
        for name in names { try VolumeName.check(name) }
    }
}
