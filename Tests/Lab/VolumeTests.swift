import Foundation
import Testing

extension AppTests {
    @Suite struct VolumeTests {
        private func mounts(_ volume: String) throws -> Int {
            let text = try AppTests.lab().exec("n2", ["cat", "/proc/mounts"]).output
            return text.split(separator: "\n").count { $0.contains("/volumes/\(volume)/_data ") }
        }

        /// This holds for services and plain containers alike, and across a restart of the daemon.
        @Test func aVolumeStaysMountedUntilItsLastContainerIsRemoved() throws {
            let lab = try AppTests.lab()
            let options = "volume-opt=type=tmpfs,volume-opt=device=tmpfs,volume-opt=size=1m"
            try AppTests.create(
                "memory", "--init", "--constraint", "node.hostname==n2", "--mount",
                "type=volume,src=memory,dst=/m,volume-label=kind=fast,\(options)", "box:1", "sh", "-c",
                "grep ' /m ' /proc/mounts; echo here >/m/file; exec sleep 1000")
            try lab.waitUntil("it has looked") { try AppTests.logs("memory").contains("size=1024k") }
            #expect(try mounts("memory") == 1)
            #expect(try lab.on("n2", "volume", "ls", "--quiet", "--filter", "label=kind=fast") == "memory")
            try lab.lab("kill", "n2")
            try lab.lab("start", "n2")
            try lab.waitUntil("the node is back") {
                try lab.on("n1", "node", "ls", "--format", "{{.Hostname}} {{.Status}}").contains("n2 Ready")
            }
            try lab.on(
                "n2", "run", "--detach", "--init", "--name", "reader", "-v", "memory:/x", "box:1", "sleep", "1000")
            try AppTests.remove("memory")
            #expect(try lab.on("n2", "exec", "reader", "cat", "/x/file") == "here")
            try lab.waitUntil("the container alone has it") {
                let refused = try lab.exec("n2", ["swarmctl", "volume", "rm", "memory"])
                return refused.status != 0 && refused.errors.contains("in use by reader")
            }
            #expect(try mounts("memory") == 1)
            try lab.on("n2", "rm", "--force", "reader")
            #expect(try mounts("memory") == 0)
            try lab.on("n2", "volume", "rm", "memory")
        }

        /// The compose file has no placement constraints.
        @Test func aTaskStaysOnTheNodeOfItsNamedVolume() throws {
            let lab = try AppTests.lab()
            let file = try AppTests.folder("rows") + "/compose.yml"
            let total = try lab.on("n1", "node", "inspect", "n2", "--format", "{{.Description.Resources.NanoCPUs}}")
            let processors = try #require(Double(total)) / 1e9
            func deploy(_ row: String) throws {
                let text = """
                    services:
                      db:
                        image: box:1
                        init: true
                        command: [sh, -c, 'echo "$$ROW" >>/data/rows; exec sleep 1000']
                        environment: {ROW: \(row)}
                        volumes: ["data:/data"]
                        deploy:
                          resources: {reservations: {cpus: "\(processors * 0.6)"}}
                          update_config: {monitor: 0s}
                    volumes: {data: {}}
                    """
                try text.write(toFile: file, atomically: true, encoding: .utf8)
                try lab.on("n1", "stack", "deploy", "--quiet", "--resolve-image", "never", "-c", file, "rows")
            }
            func rows() throws -> String {
                guard let task = try lab.tasks(of: "rows_db").first(where: \.isRunning) else { return "" }
                return try lab.exec(task.node, ["cat", "/var/lib/swarm/volumes/rows_data/_data/rows"]).output
            }
            try deploy("one")
            let node = try #require(try lab.tasks(of: "rows_db").first(where: \.isRunning)).node
            // From now on other nodes have more free CPU.
            try AppTests.create(
                "busy", "--init", "--constraint", "node.hostname==\(node)", "--reserve-cpu", "\(processors * 0.2)",
                "box:1", "sleep", "1000")
            try deploy("two")
            #expect(try rows() == "one\ntwo\n")
            try lab.on("n1", "stack", "rm", "rows")
            try deploy("three")
            #expect(try rows() == "one\ntwo\nthree\n")
            let drained = try lab.exec("n1", ["swarmctl", "node", "update", "--availability", "drain", node])
            #expect(drained.errors.contains("rows_db"))
            try lab.waitUntil("it takes its volume along") { try rows() == "one\ntwo\nthree\nthree\n" }
            let next = try #require(try lab.tasks(of: "rows_db").first(where: \.isRunning)).node
            #expect(next != node)
            try lab.on("n1", "node", "update", "--availability", "active", node)
            try lab.on("n1", "stack", "rm", "rows")
            try AppTests.remove("busy")
            try lab.waitUntil("the old node has deleted its copy") {
                try lab.on(node, "volume", "ls", "--quiet", "--filter", "name=rows_data").isEmpty
            }
            try lab.on(next, "volume", "rm", "rows_data")
        }

        /// Neither the file nor the command names a volume: the image declares it.
        @Test func anImageDeclaredVolumeKeepsItsDataAcrossTasks() throws {
            let lab = try AppTests.lab()
            for node in ["n1", "n2", "n3"] {
                let command = [
                    "swarmctl", "image", "import", try TestImage.archive(), "rows:1", "--change", "VOLUME /rows",
                ]
                let result = try lab.exec(node, command)
                try #require(result.status == 0, "\(result.errors)")
            }
            func create() throws {
                try AppTests.create(
                    "unnamed", "--init", "--update-monitor", "0s", "--env", "ROW=one", "rows:1", "sh", "-c",
                    "echo $ROW >>/rows/all; exec sleep 1000")
            }
            func rows(on node: String) throws -> String {
                guard let task = try lab.tasks(of: "unnamed").first(where: \.isRunning), task.node == node else {
                    return ""
                }
                let volumes = try lab.on(node, "volume", "ls", "--quiet", "--filter", "label=swarm.volume.target=/rows")
                guard let name = volumes.split(separator: "\n").first, !volumes.contains("\n") else { return volumes }
                return try lab.exec(node, ["cat", "/var/lib/swarm/volumes/\(name)/_data/all"]).output
            }
            try create()
            var node = try #require(try lab.tasks(of: "unnamed").first(where: \.isRunning)).node
            try lab.on("n1", "service", "update", "--no-resolve-image", "--env-add", "ROW=two", "unnamed")
            try lab.waitUntil("the next task has the row of the first") { try rows(on: node) == "one\ntwo\n" }
            let drained = try lab.exec("n1", ["swarmctl", "node", "update", "--availability", "drain", node])
            #expect(drained.errors.contains("unnamed"))
            try lab.on(node, "volume", "prune", "--force")
            try lab.waitUntil("it takes its volume along") {
                try lab.tasks(of: "unnamed").contains { $0.isRunning && $0.node != node }
            }
            try lab.on("n1", "node", "update", "--availability", "active", node)
            node = try #require(try lab.tasks(of: "unnamed").first(where: \.isRunning)).node
            try lab.waitUntil("it goes on") { try rows(on: node) == "one\ntwo\ntwo\n" }
            try AppTests.remove("unnamed")
            func left() throws -> String {
                try lab.on(node, "volume", "ls", "--quiet", "--filter", "label=com.docker.swarm.service.name=unnamed")
            }
            #expect(try !left().isEmpty, "it may have been removed by mistake")
            try lab.waitUntil("a prune removes it") {
                try lab.on(node, "volume", "prune", "--force")
                return try left().isEmpty
            }
        }

        /// The mount would hide the directory's data.
        @Test func aVolumeWithDataIsNotRedefinedAsAMount() throws {
            let lab = try AppTests.lab()
            let there = ["--constraint", "node.hostname==n2"]
            try AppTests.create(
                "folder", "--init", there[0], there[1], "--mount", "type=volume,src=folder,dst=/f", "box:1", "sh", "-c",
                "echo kept >/f/file; exec sleep 1000")
            try lab.waitUntil("it has written") {
                try lab.exec("n2", ["cat", "/var/lib/swarm/volumes/folder/_data/file"]).output == "kept\n"
            }
            try AppTests.remove("folder")
            let mount = "type=volume,src=folder,dst=/f,volume-opt=type=none,volume-opt=o=bind,volume-opt=device=/usr"
            let create = ["swarmctl", "service", "create", "--detach", "--no-resolve-image", "--name", "folder"]
            _ = try lab.exec("n1", create + there + ["--mount", mount, "box:1", "sleep", "1000"])
            try lab.waitUntil("its tasks say why not, and what to do") {
                try lab.tasks(of: "folder").contains {
                    $0.error.contains("cp -a /var/lib/swarm/volumes/folder/_data/. ")
                }
            }
            try AppTests.remove("folder")
            #expect(try lab.exec("n2", ["cat", "/var/lib/swarm/volumes/folder/_data/file"]).output == "kept\n")
            try lab.on("n2", "volume", "rm", "folder")
        }
    }
}
