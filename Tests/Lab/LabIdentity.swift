import Foundation
import Testing

extension Lab {
    /// The ids of the nodes that are not down, by name.
    func nodeIDs(seenFrom node: String = "n1") throws -> [String: String] {
        let text = try on(node, "node", "ls", "--format", "{{.Hostname}} {{.ID}} {{.Status}}")
        let rows = text.split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
        return Dictionary(rows.filter { $0.count == 3 && $0[2] == "Ready" }.map { ($0[0], $0[1]) }) { $1 }
    }

    func readyNodes(seenFrom node: String = "n1") throws -> [String] { try nodeIDs(seenFrom: node).keys.sorted() }

    /// The log of a node's `swarmd` since ``start(_:at:)`` started it.
    func log(_ node: String) throws -> String {
        try String(contentsOfFile: "\(folder)/\(node)/swarmd.log", encoding: .utf8)
    }

    /// Starts a stopped daemon with an empty log and a clock offset in seconds.
    func start(_ node: String, at offset: Int) throws {
        let file = "\(folder)/\(node)/swarmd.log"
        let handle = try FileHandle(forUpdating: URL(fileURLWithPath: file))
        try handle.truncate(atOffset: 0)
        try handle.close()
        try lab("start", node, "--clock-offset=\(offset)")
    }

    /// The offset of the lab's time from the machine's, in seconds. It persists for later tests.
    func today(after further: Int = 0) throws -> Int {
        let file = "\(folder)/today"
        let isKnown = FileManager.default.fileExists(atPath: file)
        let now = isKnown ? try #require(Int(try String(contentsOfFile: file, encoding: .utf8))) : 0
        if further > 0 { try "\(now + further)".write(toFile: file, atomically: true, encoding: .utf8) }
        return now + further
    }

    /// Ensures a task on each node, which the tests expect to stay undisturbed.
    func keepSteady() throws {
        if try !on("n1", "service", "ls", "--format", "{{.Name}}").split(separator: "\n").contains("steady") {
            try on(
                "n1", "service", "create", "--no-resolve-image", "--name", "steady", "--mode", "global", "box:1",
                "sleep",
                "100000")
        }
        try waitUntil("each node has its task") {
            Set(try tasks(of: "steady").filter(\.isRunning).map(\.node)) == Set(try readyNodes())
        }
    }

    /// Kills these nodes' daemons and restarts them with a clock offset in seconds.
    func moveTime(to offset: Int, of nodes: [String]) throws {
        for node in nodes { try lab("kill", node) }
        for node in nodes { try start(node, at: offset) }
        for node in nodes { try waitUntilAnswers(node) }
    }

    /// Waits until a restarted node has a new session with the leader. A new service can reach the node only through
    /// one.
    func waitUntilInSession(_ node: String) throws {
        let name = "session-\(UUID().uuidString.prefix(8).lowercased())"
        try on(
            "n1", "service", "create", "--detach", "--no-resolve-image", "--name", name, "--constraint",
            "node.hostname==\(node)", "box:1", "sleep", "1000")
        try waitUntil("a new service runs on \(node)") { try tasks(of: name).contains(where: \.isRunning) }
        try on("n1", "service", "rm", name)
    }

    func setHeartbeat(seconds: Int) throws {
        let client = SocketClient(path: "\(folder)/n1/swarm.sock")
        let swarm = try #require(client.object("/swarm") as? [String: Any])
        let version = try #require((swarm["Version"] as? [String: Any])?["Index"] as? Int)
        var spec = try #require(swarm["Spec"] as? [String: Any])
        spec["Dispatcher"] = ["HeartbeatPeriod": seconds * 1_000_000_000]
        let body = try JSONSerialization.data(withJSONObject: spec)
        guard case .status(200, _) = client.request("POST", "/swarm/update?version=\(version)", body: body) else {
            throw LabError("the heartbeat's period cannot be set")
        }
    }

    func waitUntilAnswers(_ node: String) throws {
        try waitUntil("swarmd of \(node) answers") { try exec(node, ["swarmctl", "info"]).status == 0 }
    }

    /// The container ids and pids of a service, by node. Equal strings mean the same processes.
    func processes(of service: String) throws -> [String: String] {
        let running = try tasks(of: service).filter(\.isRunning)
        return Dictionary(
            try running.map { task in
                let json = try api("n1", "/tasks/\(task.id)")
                let container = json.range(of: "\"ContainerID\":\"[0-9a-f]+\"", options: .regularExpression)
                return (task.node, "\(json[try #require(container)]) \(try processID(of: task.id))")
            }
        ) { "\($0), \($1)" }
    }
}
