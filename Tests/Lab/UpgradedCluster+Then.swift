import Foundation
import Testing

/// Backward compatibility: the old `swarmctl` with all its requests, and all fields that the old API returned.
extension UpgradedCluster {
    /// Creates a service with every option of the old version, and no tasks.
    static let creationWithAllOptions =
        [
            "service", "create", "--detach", "--no-resolve-image", "--name", "full", "--replicas", "0",
            "--replicas-max-per-node", "2", "--entrypoint", "/bin/sh -c", "--hostname", "{{.Node.Hostname}}-x",
            "--user", "1000:1000", "--workdir", "/tmp", "--tty", "--init", "--read-only", "--no-new-privileges",
            "--stop-signal", "SIGINT", "--stop-grace-period", "7s", "--oom-score-adj", "100", "--limit-cpu", "0.5",
            "--limit-memory", "64M", "--limit-pids", "50", "--reserve-cpu", "0.1", "--reserve-memory", "16M",
            "--endpoint-mode", "dnsrr", "--log-driver", "json-file", "--log-opt", "max-size=1m", "--health-cmd", "true",
            "--health-interval", "3s", "--health-timeout", "2s", "--health-start-period", "1s",
            "--health-start-interval", "1s", "--health-retries", "4", "--restart-condition", "on-failure",
            "--restart-delay", "2s", "--restart-max-attempts", "5", "--restart-window", "10s",
        ]
        + ["update", "rollback"].flatMap { kind in
            [
                "--\(kind)-parallelism", "2", "--\(kind)-delay", "1s", "--\(kind)-order", "start-first",
                "--\(kind)-failure-action", kind == "update" ? "rollback" : "continue",
                "--\(kind)-max-failure-ratio", "0.2", "--\(kind)-monitor", "2s",
            ]
        } + [
            "--label", "a=b", "--container-label", "c=d", "--env", "E=1", "--publish",
            "published=8041,target=81,protocol=udp", "--mount", "type=volume,source=more,target=/more", "--mount",
            "type=tmpfs,target=/mem", "--mount", "type=bind,source=/usr,target=/host,readonly", "--network",
            "name=inner,alias=other", "--secret", "source=password,target=/key,uid=1,gid=1,mode=0400", "--config",
            "source=motto,target=/m", "--constraint", "node.role==worker", "--placement-pref",
            "spread=node.labels.zone", "--group", "10", "--cap-add", "NET_ADMIN", "--cap-drop", "CHOWN", "--sysctl",
            "net.ipv4.ip_unprivileged_port_start=0", "--ulimit", "nofile=100:200", "--dns", "192.0.2.53",
            "--dns-option", "ndots:1", "--dns-search", "example", "--add-host", "db:192.0.2.7", "box:1", "sleep",
            "1000",
        ]

    /// Runs the old `swarmctl` on a manager.
    @discardableResult
    func then(_ arguments: [String]) throws -> String {
        let result = try lab.exec("n1", ["\(programs)/swarmctl"] + arguments)
        guard result.status == 0 else {
            throw LabError("\(version): swarmctl \(arguments.joined(separator: " ")): \(result.errors)")
        }
        return result.output
    }

    // MARK: Commands of the old swarmctl

    private static let stack = """
        services:
          main: {image: "box:1", command: sleep 1000, init: true, stop_grace_period: 0s, networks: [own]}
        networks: {own: {}}

        """

    /// One command per line, without `swarmctl`. $1 is a directory with the files `text` and `stack.yml`.
    private static let commands = """
        node ls --filter role=manager
        node inspect n2
        node ps n2
        node update --label-add zone=a n2
        node update --label-rm zone n2
        service ls
        service ps --no-trunc web
        service inspect web
        service logs --tail 1 web
        service scale counted=2
        service update --no-resolve-image --env-add THEN=1 changing
        service rollback changing
        stack config -c $1/stack.yml
        stack deploy --resolve-image never -c $1/stack.yml then
        stack ls
        stack services then
        stack ps then
        stack rm then
        image ls
        image inspect box:1
        image tag box:1 box:then
        image rm box:then
        network ls
        network create --subnet 10.63.0.0/24 --gateway 10.63.0.1 --internal --attachable --label a=b then
        network inspect then
        network rm then
        secret create --label a=b then $1/text
        secret ls
        secret inspect then
        secret rm then
        config create --label a=b then $1/text
        config ls
        config inspect then
        config rm then
        volume create --label a=b then
        volume ls
        volume inspect then
        volume rm then
        token worker --quiet
        update --task-history-limit 4
        ca show
        backup --key-file $1/later.key $1/later.backup
        events --since 1h --until 0s
        info
        version
        """

    /// Checks that the current daemon serves the old `swarmctl`'s commands, with the same results.
    func serveTheCommandsOfThen() throws {
        let folder = "\(lab.folder)/then"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        try "then\n".write(toFile: "\(folder)/text", atomically: true, encoding: .utf8)
        try UpgradedCluster.stack.write(toFile: "\(folder)/stack.yml", atomically: true, encoding: .utf8)
        let run = UpgradedCluster.commands.split(separator: "\n").map { "run \($0)" }.joined(separator: "\n")
        let script = """
            program=$2
            run() { output=$("$program" "$@" 2>&1 </dev/null) || echo "$*: exit $?: $output"; }
            \(run)
            """
        let result = try lab.exec("n1", ["sh", "-c", script, "sh", folder, "\(programs)/swarmctl"])
        #expect(result.status == 0 && result.output == "", "\(result)")

        func full() throws -> [String: Any] {
            let services = try objects("/services").compactMap { $0["Spec"] as? [String: Any] }
            return try #require(services.first { $0["Name"] as? String == "full" })
        }
        let former = try full()
        try then(["service", "rm", "full"])
        try then(UpgradedCluster.creationWithAllOptions)
        #expect(UpgradedCluster.holds(try full(), former))
    }

    // MARK: API responses

    private func paths() throws -> [String] {
        let task = try #require(try lastingTasks().map(\.id).min())
        return [
            "/version", "/info", "/swarm", "/nodes", "/nodes/n3", "/services", "/services/web", "/services/full",
            "/tasks/\(task)", "/networks", "/networks/inner", "/secrets", "/secrets/password", "/configs",
            "/configs/motto", "/images/json", "/images/box:1/json", "/volumes", "/volumes/data", "/containers/json",
            "/swarm/network/check",
        ]
    }

    /// The first node's responses, by path.
    func answers() throws -> [String: Any] {
        let client = SocketClient(path: "\(lab.folder)/n1/swarm.sock", timeoutMilliseconds: 10_000)
        return Dictionary(
            uniqueKeysWithValues: try paths().map { path in
                guard let answer = client.object(path) else { throw LabError("n1 does not answer \(path)") }
                return (path, answer)
            })
    }

    /// Lists the fields of an old response that are missing or have another type in the new one. Objects are matched by
    /// id.
    static func missing(_ old: Any, in new: Any?, _ path: String = "") -> [String] {
        switch (old, new) {
        case (is NSNull, _): return []
        case (let old as [String: Any], let new as [String: Any]):
            return old.filter { !timely.contains($0.key) }.sorted { $0.key < $1.key }.flatMap {
                missing($0.value, in: new[$0.key], "\(path).\($0.key)")
            }
        case (let old as [Any], let new as [Any]):
            func id(_ object: Any) -> String? {
                let object = object as? [String: Any]
                return object?["ID"] as? String ?? object?["Id"] as? String
            }
            guard let first = old.first else { return [] }
            // Elements without an id all have the same shape, so compare only the first.
            if id(first) == nil { return new.first.map { missing(first, in: $0, "\(path)[]") } ?? [] }
            return old.flatMap { old in
                new.first { id($0) == id(old) }.map { missing(old, in: $0, "\(path)[]") } ?? []
            }
        case (is String, is String), (is NSNumber, is NSNumber): return []
        default: return ["\(path) was \(old) and is \(new ?? "gone")"]
        }
    }

    /// Fields that are present only in some states.
    private static let timely: Set = ["Leader", "Err", "UpdateStatus", "PreviousSpec"]

    // MARK: A backup

    private var backup: String { "\(lab.folder)/then.backup" }

    /// - Returns: the objects in the backup.
    func backUp() throws -> Set<String> {
        try then(["backup", "--key-file", "\(backup).key", backup])
        return try belongings(on: "n1")
    }

    private func belongings(on node: String) throws -> Set<String> {
        Set(
            try ["secrets", "configs", "networks", "services"].flatMap { kind in
                // Current nodes also list their local networks.
                try objects("/\(kind)", on: node).filter { ($0["Scope"] as? String ?? "swarm") == "swarm" }.map {
                    object in
                    let name = object["Name"] ?? (object["Spec"] as? [String: Any])?["Name"]
                    return "\(kind) \(object["ID"] ?? object["Id"] ?? "") \(name ?? "")"
                }
            })
    }

    /// Kills all managers, and restores the backup on a machine that was not a manager.
    func beginAgainFromTheBackup(on node: String, _ belongings: Set<String>) throws {
        try lab.on(node, "leave", "--force")
        for manager in lab.nodes where manager != node { try lab.lab("kill", manager) }
        try lab.on(node, "restore", "--key-file", "\(backup).key", "--advertise-addr", lab.address(of: node), backup)
        try lab.waitUntil("the cluster of the backup is there") { try self.belongings(on: node) == belongings }
    }
}
