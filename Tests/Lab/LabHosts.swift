import Foundation
import Testing

extension Lab {
    /// Creates a config, as a piece of cluster state that a test can look for.
    func createConfig(_ name: String, on node: String = "n1") throws {
        try on(node, "config", "create", name, "/etc/hostname")
    }

    func configs(on node: String = "n1") throws -> [String] {
        try on(node, "config", "ls", "--format", "{{.Name}}").split(separator: "\n").map(String.init)
    }

    func waitUntilReady(_ node: String) throws {
        try waitUntil("swarmd of \(node) answers") { try exec(node, ["swarmctl", "node", "ls"]).status == 0 }
    }

    /// A check during a change, or while a busy node is slow to answer, may find differences that pass. The periodic
    /// repair would hide real ones meanwhile, so swarmd must not have repaired anything since its start.
    ///
    /// - Parameter provoked: part of the text of a difference that the test has caused.
    func waitUntilNetworkMatches(
        on node: String, provoked: String? = nil, sourceLocation: SourceLocation = #_sourceLocation
    ) throws {
        let format = "{{range .Repairs}}{{println .Difference}}{{end}}"
        var repairs: [String] = []
        try waitUntil(
            "the check of \(node) finds no difference",
            {
                let check = try exec(node, ["swarmctl", "network", "check", "--format", format])
                if check.status != 0 {
                    throw LabError(try exec(node, ["swarmctl", "network", "check"]).output + check.errors)
                }
                repairs = check.output.split(separator: "\n").map { String($0) }
                return true
            }, sourceLocation: sourceLocation)
        if let provoked { repairs.removeAll { $0.contains(provoked) } }
        #expect(repairs.isEmpty, "\(node) had to repair its network: \(repairs)", sourceLocation: sourceLocation)
    }

    /// The leader according to the first of the nodes that knows one.
    func leader(among nodes: [String], seconds: Double = 15) throws -> String {
        try leader(seenFrom: nodes, seconds: seconds) { _ in true }
    }

    /// Waits until one of the nodes leads. A former leader may still be reported for a while.
    @discardableResult
    func leader(isOneOf nodes: [String], seconds: Double = 15) throws -> String {
        try leader(seenFrom: nodes, seconds: seconds, where: nodes.contains)
    }

    private func leader(
        seenFrom nodes: [String], seconds: Double, where isMeant: (String) -> Bool
    ) throws -> String {
        var found: String?
        try waitUntil("one of \(nodes) leads", seconds: seconds) {
            for node in nodes {
                let client = SocketClient(path: "\(folder)/\(node)/swarm.sock")
                let rows = client.object("/nodes") as? [[String: Any]] ?? []
                let leader = rows.first { ($0["ManagerStatus"] as? [String: Any])?["Leader"] as? Bool == true }
                found = ((leader?["Description"] as? [String: Any])?["Hostname"] as? String).flatMap {
                    isMeant($0) ? $0 : nil
                }
                if found != nil { return true }
            }
            return false
        }
        guard let found else { throw LabError("none of \(nodes) leads") }
        return found
    }

    func reboot(_ node: String) throws {
        try crash(node)
        try lab("start", node)
    }

    /// Kills the daemon and all processes in the node's cgroups, and clears its in-memory state.
    func crash(_ node: String) throws {
        let script = """
            kill -9 $(cat "$1/swarmd.pid")
            for file in $(grep -l "/$2/" /proc/[0-9]*/cgroup); do kill -9 $(echo "$file" | cut -d / -f 3); done
            # With cgroup v1, a frozen process dies only once it is thawed.
            for group in $(sed -n "\\|/$2/|s/.*:freezer://p" /proc/[0-9]*/cgroup); do
                echo THAWED >"/sys/fs/cgroup/freezer$group/freezer.state"
            done
            umount -l /run/swarm/network/*.netns
            rm -rf /run/swarm/*
            ip link del swarm0
            nft flush ruleset
            sysctl -qw net.ipv4.ip_forward=1
            sysctl -qw net.ipv4.ip_forward=0
            """
        _ = try exec(node, ["sh", "-c", script, "sh", "\(folder)/\(node)", node])
        try waitUntil("swarmd of \(node) is gone") {
            try lab("ls").output.split(separator: "\n").contains { $0.hasPrefix(node) && $0.contains("down") }
        }
    }

    /// Runs a program on a host until ``stop(_:on:)``. Returns its pid in the lab.
    func start(_ host: String, _ command: [String], output: String = "/dev/null") throws -> String {
        let script = "out=$1; shift; \"$@\" > \"$out\" 2>&1 & echo $!"
        let result = try exec(host, ["sh", "-c", script, "sh", output] + command)
        let pid = result.output.trimmingCharacters(in: .whitespacesAndNewlines)
        guard result.status == 0, Int(pid) != nil else { throw LabError("\(host): \(command): \(result.errors)") }
        return pid
    }

    func stop(_ pid: String, on host: String, signal: String = "TERM") throws {
        _ = try exec(host, ["kill", "-\(signal)", pid])
    }

    /// Starts a swarmd that cannot take part in its cluster, reads the error that it reports, and kills it.
    func reasonOfBrokenMembership(_ node: String) throws -> String {
        try lab("start", node)
        try waitUntil("\(node) says that it is broken") {
            try on(node, "info", "--format", "{{.Swarm.LocalNodeState}}") == "error"
        }
        let reason = try on(node, "info", "--format", "{{.Swarm.Error}}")
        let refused = try exec(node, ["swarmctl", "node", "ls"])
        guard refused.status == 1, refused.errors.contains(reason) else { throw LabError("\(refused)") }
        try lab("kill", node)
        return reason
    }

    /// The pid, in the lab, of a task's first process.
    func processID(of task: String, seenFrom node: String = "n1") throws -> String {
        let json = try api(node, "/tasks/\(task)")
        guard let range = json.range(of: "\"PID\":[0-9]+", options: .regularExpression),
            let pid = json[range].split(separator: ":").last, pid != "0"
        else { throw LabError("task \(task) has no process: \(json)") }
        return String(pid)
    }

    /// The pid of the first process of a service's task on a node.
    func processID(of service: String, on node: String) throws -> String {
        guard let task = try tasks(of: service).first(where: { $0.node == node && $0.isRunning }) else {
            throw LabError("no task of \(service) runs on \(node)")
        }
        return try processID(of: task.id)
    }

    /// The command that runs something in the network namespace of a process.
    static func inside(_ pid: String, _ command: [String]) -> [String] {
        ["nsenter", "--net=/proc/\(pid)/ns/net", "--"] + command
    }

    /// Resolves a name from inside a container. Throws if the resolver fails.
    func addresses(of name: String, node: String, inside pid: String) throws -> Set<String> {
        let result = try exec(
            node,
            Lab.inside(pid, ["dig", "+time=2", "+tries=1", "+noall", "+answer", "+comments", "@127.0.0.11", name]))
        guard result.output.contains("status: NOERROR") || result.output.contains("status: NXDOMAIN") else {
            throw LabError("\(name) on \(node): \(result.output)\(result.errors)")
        }
        return Set(
            result.output.split(separator: "\n").filter { $0.contains("\tA\t") }
                .compactMap { $0.split(separator: "\t").last.map(String.init) })
    }

    /// Whether a published port answers a new connection.
    func answers(_ port: Int, at address: String, from host: String = "outside") throws -> Bool {
        let place = address.contains(":") ? "[\(address)]" : address
        return try exec(host, ["curl", "-sS", "-m", "2", "http://\(place):\(port)/"]).status == 0
    }
}
