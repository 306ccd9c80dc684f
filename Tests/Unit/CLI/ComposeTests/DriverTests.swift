import ClusterModel
import Compose
import Testing

/// Unsupported log and volume drivers. Whether they block a deployment depends on the cluster, so the plan still loads.
@Suite struct DriverTests {
    private func logFault(_ lines: String) throws -> String? {
        let plan = try load(webFile(lines))
        #expect(plan.warnings.isEmpty)
        return plan.logFaults["app_web"]?.description
    }

    @Test func anUnknownLogDriverIsLeftOutWithAWarning() throws {
        let plan = try load(webFile("logging: {driver: loki, options: {loki-url: x}}"))
        #expect(plan.logFaults.isEmpty && plan.services[0].spec.task.logDriver == nil)
        #expect(plan.warnings.map { $0.description.contains("\"loki\" is not supported") } == [true])
    }

    @Test func unsupportedLogOptionsAreReportedWithTheirPosition() throws {
        #expect(
            try logFault("logging:\n  options:\n    max-size: 1m\n    colour: a")
                == "compose.yml:7:17: services.web.logging.options.colour: the log option \"colour\" is not supported by json-file: "
                + "compress, env, env-regex, labels, labels-regex, max-buffer-size, max-file, max-size, mode, tag are")
        #expect(
            try logFault("logging: {options: [max-file=none]}")
                == "compose.yml:4:24: services.web.logging.options: the log option max-file \"none\" is not a number from 1 to 100"
        )
        #expect(try logFault("logging: {driver: json-file, options: {max-size: 10m, max-file: \"3\"}}") == nil)
        #expect(try logFault("logging:") == nil)
    }

    private func volume(_ lines: String) throws -> (made: VolumeDefinition?, move: VolumeMove?) {
        let plan = try load(webFile("volumes: [\"data:/data\"]") + "volumes:\n  data: \(lines)\n")
        #expect(plan.warnings.isEmpty)
        return (plan.services.first?.spec.task.container.mounts.first?.volume, plan.volumeMoves.first)
    }

    @Test func volumesAreMadeWithTheirDriverOptionsAndLabels() throws {
        let stack = ["com.docker.stack.namespace": "app"]
        let plugin = try volume("{driver: rexray/dobs, driver_opts: {size: 1}, labels: {a: b}}").made
        #expect(
            plugin
                == VolumeDefinition(
                    driver: "rexray/dobs", options: ["size": "1"], labels: stack.merging(["a": "b"]) { $1 }))
        let share = try volume("{driver: local, driver_opts: {type: nfs, o: \"addr=nas\", device: \":/a\"}}").made
        #expect(
            share == VolumeDefinition(options: ["type": "nfs", "o": "addr=nas", "device": ":/a"], labels: stack))
        for folder in ["{driver: local, driver_opts: {}}", "{driver: \"\"}", ""] {
            let (made, move) = try volume(folder)
            #expect(made == VolumeDefinition(labels: stack) && move == nil)
        }
        #expect(try volume("{external: true}").made == VolumeDefinition())
        #expect(
            fault(webFile("volumes: [\"data:/data\"]") + "volumes:\n  data: {driver_opts: {type: nfs}}\n")
                == "compose.yml:6:10: volumes.data.driver_opts: missing required option: \"device\", beside \"type\"")
    }

    @Test func theMessageForAConvertedVolumeExplainsHowToMigrateOrKeepIt() throws {
        let move = try #require(
            try volume("{driver_opts: {type: nfs, o: \"addr=10.0.0.5,rw\", device: \":/export/data\"}}").move)
        let folder = "/var/lib/swarm/volumes/app_data/_data"
        #expect(
            move.message(folder: folder, nodes: ["n1", "n2"], services: ["app_db"]) == """
                compose.yml:6:10: volumes.data.driver_opts (type nfs): volume app_data exists as a folder on nodes and cannot be \
                converted; nothing was deployed
                  Its data is in \(folder) on n1, n2.
                  To keep using these folders, remove driver_opts of volumes.data from the file.
                  Otherwise, stop the services that use it: swarmctl service rm app_db
                  Wait until `swarmctl ps` on the nodes no longer lists their containers.
                  Copy the data, on the node whose data you want to keep:
                    mount -t nfs -o rw 10.0.0.5:/export/data /mnt && cp -a \(folder)/. /mnt/ && umount /mnt
                  Then, on n1, n2: swarmctl volume rm app_data
                  Finally, deploy again.
                """)
    }

    @Test func migrationStepsDependOnTheVolumeType() throws {
        func message(_ lines: String) throws -> String {
            try #require(try volume(lines).move).message(folder: "/v/app_data/_data", nodes: [], services: ["app_db"])
        }
        let bound = try message("{driver: local, driver_opts: {type: none, o: bind, device: \"/srv/the data\"}}")
        #expect(bound.contains("    mkdir -p '/srv/the data' && cp -a /v/app_data/_data/. '/srv/the data'/\n"))
        #expect(bound.contains("is in /v/app_data/_data on the nodes where it was used."))
        let plugin = try message("{driver: rexray/dobs, driver_opts: {size: 1}}")
        #expect(
            plugin.hasPrefix("compose.yml:6:18: volumes.data.driver rexray/dobs: volume app_data exists as a folder"))
        #expect(plugin.contains("remove driver and driver_opts of volumes.data"))
        #expect(try !message("{driver_opts: {type: tmpfs, device: tmpfs}}").contains("Copy the data"))
    }
}
