import AgentCore
import ClusterModel
import Testing

@Suite struct OutsideServerTests {
    private let task = String(repeating: "a", count: 64)
    private let plain = String(repeating: "b", count: 64)
    private let other = String(repeating: "c", count: 64)

    private func server(_ program: String = "postgres", in cgroup: String = "/") -> OutsideServer<Int>? {
        OutsideServer(program: program, cgroups: "0::\(cgroup)\n", tasks: [task], plain: [plain])
    }

    @Test func tasksAndOtherNodesOfALabAreLeftOut() {
        for cgroup in ["/swarm/containers/\(task)", "/own/\(task)/docker/\(other)", "/lab/n2/containers/\(other)"] {
            #expect(server(in: cgroup) == nil)
        }
    }

    @Test func theCgroupNamesTheContainer() {
        #expect(server(in: "/swarm/containers/\(plain)/docker/\(other)")?.containers == [plain, other])
        #expect(server(in: "/docker/\(other)")?.containers == [other])
        #expect(server(in: "/system.slice/docker-\(other).scope")?.containers == [other])
        #expect(server(in: "/system.slice/postgresql@15-main.service")?.containers == [])
    }

    @Test(arguments: [
        ("postgres", 1, 9, true), ("postmaster", 1, 9, true), ("mongod", 9, 2, true), ("mysqld", 9, 9, false),
        ("sh", 1, 9, false), ("pg_basebackup", 9, 2, false), ("renamed", 1, 2, true),
    ])
    func aServerWorksOrWritesInTheData(program: String, folder: Int, file: Int, serves: Bool) {
        var process = server(program)
        process?.workingFolder = folder
        process?.writtenFiles = [file]
        #expect(process?.serves([1, 2]) == serves)
    }

    @Test func pgdataChoosesAFolderOnlyInItsMount() {
        var spec = ContainerSpec(image: "postgres:18")
        spec.mounts = ["/var/lib/postgresql", "/var/lib/mysql", "/backups"].map {
            Mount(source: .volume(name: "data", copiesImageContent: true), target: $0)
        }
        let image = ["PGDATA=/var/lib/postgresql/18/docker"]
        #expect(spec.dataFolders(imageEnvironment: image) == ["/var/lib/postgresql/18/docker", "/var/lib/mysql"])
        spec.environment = ["PGDATA=/var/lib/postgresql/own"]
        spec.mounts[1].readOnly = true
        #expect(spec.dataFolders(imageEnvironment: image) == ["/var/lib/postgresql/own"])
    }
}
