import Foundation
import Testing

/// Three managers and a worker with objects of every kind, created by the programs of an earlier commit.
struct UpgradedCluster {
    /// A running task. Equal values mean the same container and the same first process.
    struct LastingTask: Hashable {
        var id: String
        var node: String
        var process: String
        /// Clock ticks since boot.
        var startedAt: String
    }

    let lab: Lab
    /// The directory of the old programs.
    let programs: String
    /// The version that the old programs report.
    let version: String

    /// Uses the node's Python, because the image's `httpd` has a backlog of nine and drops further connections. On a
    /// busy machine, those clients would retry after a second, which looks like packet loss.
    private static let server = """
        /bin/ln -s usr/lib /lib; /bin/ln -s usr/lib64 /lib64; exec /usr/bin/python3 -c '
        import asyncio
        page = b"".join(open(path, "rb").read() for path in ("/run/secrets/password", "/motto"))
        async def answer(reader, writer):
            try:
                await reader.readuntil(b"\\r\\n\\r\\n")
                writer.write(b"HTTP/1.0 200 OK\\r\\n\\r\\n" + page)
                await writer.drain()
            except (OSError, EOFError): pass
            writer.close()
        async def serve():
            server = await asyncio.start_server(answer, port=80, backlog=1024)
            await server.serve_forever()
        asyncio.run(serve())
        '
        """

    /// - Parameter programs: the directory of the programs that the lab runs.
    init(_ lab: Lab, programs: String) throws {
        self.lab = lab
        self.programs = programs
        version = try lab.on("n1", "info", "--format", "{{.ServerVersion}}")
        let secret = "\(lab.folder)/password"
        try "hush\n".write(toFile: secret, atomically: true, encoding: .utf8)
        try lab.on("n1", "secret", "create", "password", secret)
        let config = "\(lab.folder)/motto"
        try "steady\n".write(toFile: config, atomically: true, encoding: .utf8)
        try lab.on("n1", "config", "create", "motto", config)
        try lab.on("n1", "network", "create", "--subnet", "10.61.0.0/24", "inner")
        try create(
            "web", "--replicas", "4", "--replicas-max-per-node", "1", "--publish", "8040:80", "--network", "inner",
            "--endpoint-mode", "vip", "--secret", "password", "--config", "source=motto,target=/motto", "--mount",
            "type=volume,source=data,target=/data", "--mount", "type=bind,source=/usr,target=/usr,readonly",
            "--health-cmd", "echo beat >> /data/beats", "--health-interval",
            "300ms", "box:1", "/bin/sh", "-c", UpgradedCluster.server)
        try create("every", "--mode", "global", "--network", "inner", "box:1", "sleep", "100000")
        let quick = ["--update-parallelism", "0", "--update-monitor", "300ms", "--stop-grace-period", "0s"]
        try create("changing", ["--mode", "global"] + quick + ["box:1", "sleep", "100000"])
        try create("counted", quick + ["box:1", "sleep", "100000"])
        try then(UpgradedCluster.creationWithAllOptions)
        try answersWithItsSecretAndConfig()
    }

    private func create(_ name: String, _ arguments: String...) throws { try create(name, arguments) }

    private func create(_ name: String, _ arguments: [String]) throws {
        let command = ["swarmctl", "service", "create", "--no-resolve-image", "--name", name]
        let result = try lab.exec("n1", command + arguments)
        try #require(result.status == 0, "\(name): \(result.errors)")
    }

    func objects(_ path: String, on node: String = "n1") throws -> [[String: Any]] {
        guard let objects = SocketClient(path: "\(lab.folder)/\(node)/swarm.sock").object(path) as? [[String: Any]]
        else { throw LabError("\(node) does not answer \(path)") }
        return objects
    }

    // MARK: State that must survive

    /// The tasks of the services that the test does not change.
    func lastingTasks() throws -> Set<LastingTask> {
        let services = Set(
            try objects("/services").filter { service in
                ["web", "every"].contains((service["Spec"] as? [String: Any])?["Name"] as? String)
            }.compactMap { $0["ID"] as? String })
        var tasks: [(id: String, node: String, process: String)] = []
        for task in try objects("/tasks") {
            let status = task["Status"] as? [String: Any]
            guard services.contains(task["ServiceID"] as? String ?? ""), status?["State"] as? String == "running",
                let id = task["ID"] as? String, let node = task["NodeID"] as? String,
                let process = (status?["ContainerStatus"] as? [String: Any])?["PID"] as? Int
            else { continue }
            tasks.append((id, node, "\(process)"))
        }
        let script = "for pid; do cut -d ' ' -f 22 /proc/$pid/stat || echo gone; done"
        let times = try lab.exec("outside", ["sh", "-c", script, "sh"] + tasks.map(\.process)).output.split(
            separator: "\n")
        guard times.count == tasks.count else { throw LabError("\(times) for \(tasks)") }
        return Set(
            zip(tasks, times).map { LastingTask(id: $0.id, node: $0.node, process: $0.process, startedAt: "\($1)") })
    }

    /// The stored secrets, configs, networks, nodes, and services that the test does not change.
    func stored() throws -> [String: Any] {
        var stored: [String: Any] = [:]
        for kind in ["secrets", "configs", "networks", "nodes", "services"] {
            for object in try objects("/\(kind)") {
                let spec = object["Spec"] as? [String: Any]
                if ["changing", "counted"].contains(spec?["Name"] as? String) { continue }
                guard let id = object["ID"] as? String ?? object["Id"] as? String else { throw LabError("\(object)") }
                var kept = object
                // A service may be given a virtual IP.
                if kind == "services" { kept["UpdatedAt"] = nil }
                // A network's containers come and go.
                if kind == "networks" { kept["Containers"] = nil }
                // Keep only a node's spec: the node reports the rest again at each start.
                stored["\(kind)/\(id)"] = kind == "nodes" ? spec : kept
            }
        }
        return stored
    }

    /// Whether `new` contains everything in `old`. It may have additional fields.
    static func holds(_ new: Any?, _ old: Any) -> Bool {
        switch (new, old) {
        case (let new as [String: Any], let old as [String: Any]):
            old.allSatisfy { key, value in
                let isHeld = holds(new[key], value)
                if !isHeld { print("\(key) was \(value) and is \(new[key] ?? "gone")") }
                return isHeld
            }
        case (let new as [Any], let old as [Any]):
            new.count == old.count && zip(new, old).allSatisfy { holds($0, $1) }
        case (let new as NSObject, let old as NSObject): new == old
        default: false
        }
    }

    func answersWithItsSecretAndConfig() throws {
        for node in lab.nodes {
            let address = "http://\(lab.address(of: node)):8040/"
            try lab.waitUntil("\(node) answers") {
                try lab.exec("outside", ["curl", "-sS", "-m", "2", address]).output == "hush\nsteady\n"
            }
        }
    }

    /// Counts the health checks of the container on a node. Each is an exec by the container's supervisor.
    func beats(on node: String) throws -> Int {
        let result = try lab.exec(node, ["sh", "-c", "cat /var/lib/swarm/volumes/data/*/beats | wc -l"])
        guard let count = Int(result.output.trimmingCharacters(in: .whitespacesAndNewlines)) else {
            throw LabError("\(node): \(result.output)\(result.errors)")
        }
        return count
    }

    // MARK: Upgrading

    /// Starts a node with the current programs. The lab's default is the earlier ones.
    func start(_ node: String) throws {
        let (swarmd, initProgram) = ("\(Lab.programs)/swarmd", "\(Lab.programs)/container-init")
        try lab.lab("start", "--swarmd", swarmd, "--container-init", initProgram, node)
    }

    func upgrade(_ node: String) throws {
        try lab.lab("kill", node)
        try start(node)
        try lab.waitUntil("\(node) is back") {
            try lab.exec(node, ["swarmctl", "info"]).status == 0
                && objects("/nodes").allSatisfy { ($0["Status"] as? [String: Any])?["State"] as? String == "ready" }
        }
    }

    /// Replaces containers on every node through an upgraded manager, and scales a service through an old one, if any
    /// remains.
    func change(step: Int, old: String?, new: String) throws {
        try lab.on(new, "service", "update", "--no-resolve-image", "--env-add", "STEP=\(step)", "changing")
        try lab.on(old ?? new, "service", "scale", "counted=\(step + 1)")
        for (service, count) in [("changing", 4), ("counted", step + 1)] {
            let running = try lab.tasks(of: service, on: new).filter(\.isRunning)
            #expect(running.count == count, "\(service) in step \(step): \(running)")
        }
    }

    var isOfTheFirstVersion: Bool { version == "0.1.0" }

    /// Restarts an exited daemon, as systemd does. The newer network process releases its port to an older daemon, but
    /// slightly too late for that daemon's first start.
    private func startAgain(_ node: String) throws {
        let pid = try String(contentsOfFile: "\(lab.folder)/\(node)/swarmd.pid", encoding: .utf8)
        let isUp = try lab.exec(node, ["kill", "-0", pid.trimmingCharacters(in: .whitespacesAndNewlines)]).status == 0
        if !isUp { try lab.lab("start", node) }
    }

    private func limitSwap() throws -> Command.Result {
        let change = ["--limit-memory", "64M", "--memory-swap", "0"]
        return try lab.exec("n2", ["swarmctl", "service", "update", "--no-resolve-image"] + change + ["changing"])
    }

    func refusesWhatOldNodesDoNotRead(_ nodes: some Sequence<String>) throws {
        guard isOfTheFirstVersion else { return }
        let refused = try limitSwap()
        #expect(refused.status == 1 && refused.errors.contains("needs version 0.2.0 on every node"), "\(refused)")
        for node in nodes { #expect(refused.errors.contains("node \(node) runs 0.1.0"), "\(refused.errors)") }
        let job = try lab.exec(
            "n2",
            ["swarmctl", "service", "create", "--no-resolve-image", "--mode", "global-job", "--name", "early", "box:1"])
        #expect(job.status == 1 && job.errors.contains("a job needs version 0.2.0 on every node"), "\(job)")
    }

    /// A downgraded node, and a node that joins with an old version, are rejected with a reason.
    func keepsOldNodesOutOnceTheyWouldMissSomething() throws {
        let limited = try limitSwap()
        try #require(limited.status == 0, "\(limited.errors)")
        #expect(
            try lab.on("n3", "service", "inspect", "changing", "--format", "{{.Spec.TaskTemplate.Resources.SwapBytes}}")
                == "0")
        guard isOfTheFirstVersion else { return }
        try lab.lab("kill", "n4")
        try lab.lab("start", "n4")
        let reason = "this node runs 0.1.0, and the cluster has stored what only"
        try lab.waitUntil("n4 says why it is kept out") {
            try startAgain("n4")
            return try lab.on("n4", "info", "--format", "{{.Swarm.Error}}").contains(reason)
        }
        try lab.on("n4", "leave", "--force")
        let token = try lab.on("n1", "token", "worker", "--quiet")
        let refused = try lab.exec("n4", ["swarmctl", "join", token])
        #expect(refused.status == 1 && refused.errors.contains(reason), "\(refused)")
        try lab.lab("kill", "n4")
        try start("n4")
        try lab.waitUntil("n4 answers") { try lab.exec("n4", ["swarmctl", "info"]).status == 0 }
        try lab.on("n4", "join", token)
    }
}
