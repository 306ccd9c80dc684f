import Foundation
import Testing

/// The behavior of upgraded managers while an old one remains.
extension UpgradedCluster {
    /// Service options, each with the feature's name in error messages.
    private static let newOptions: [(what: String, options: [String])] = [
        ("a limit of swap", ["--limit-memory", "64M", "--memory-swap", "0"]),
        (
            "a volume with a driver or options",
            ["--mount", "src=v,dst=/v,volume-opt=type=tmpfs,volume-opt=device=tmpfs"]
        ),
        ("a service in the network bridge, host or none", ["--network", "host"]),
        ("a constraint with in, notin, exists or notexists", ["--constraint", "node.hostname in (n1, n2)"]),
        ("a resource of a kind that people name", ["--generic-resource", "gpu=1"]),
        ("a service with devices, privileges, namespaces or further limits of its nodes", ["--privileged"]),
        ("a service that mounts an image or a part of a volume", ["--mount", "type=image,src=box:1,dst=/i"]),
        ("a service whose tasks are asked whether they are ready", ["--readiness-tcp", "80"]),
        ("a service that autoscales", ["--limit-cpu", "0.2", "--autoscale-max", "2", "--autoscale-cpu", "50%"]),
        ("a service whose tasks stay with their volumes", ["--label", "swarm.sticky=true"]),
        ("a job", ["--mode", "global-job"]),
        ("a service with an address of its own", ["--network", "name=inner,ip=10.61.0.77"]),
    ]

    /// Some of these need the objects that ``prepareForRefusals()`` creates.
    private var otherCommands: [(what: String, words: [String])] {
        [
            (
                "an overlay network with a range of addresses or reserved ones",
                ["network", "create", "--subnet", "10.62.0.0/24", "--ip-range", "10.62.0.128/25", "early"]
            ),
            (
                "a macvlan network",
                ["network", "create", "--driver", "macvlan", "--scope", "swarm", "--config-from", "office", "early"]
            ),
            (
                "a secret or config that is a template",
                ["secret", "create", "--template-driver", "golang", "early", "/etc/hostname"]
            ),
            ("a revision of a service or stack", ["service", "rollback", "--to", "1", "web"]),
            (
                "a service with post_start or pre_stop hooks",
                ["stack", "deploy", "--resolve-image", "never", "-c", "\(lab.folder)/hooks.yml", "early"]
            ),
            ("a rebalance", ["service", "rebalance", "leaning"]),
            (
                "an account at a registry for the whole cluster",
                ["login", "--username", "ann", "--password", "hush", "\(lab.registryAddress):5000"]
            ),
            ("an image that is pushed to the cluster", ["push", "early:1"]),
        ]
    }

    private static let hooks = """
        services:
          main: {image: "box:1", command: sleep 9, networks: [inner], post_start: [{command: "true"}]}
        networks: {inner: {external: true}}

        """

    /// Creates the objects that the rejected commands refer to, on the upgraded manager n2.
    private func prepareForRefusals() throws {
        try UpgradedCluster.hooks.write(toFile: "\(lab.folder)/hooks.yml", atomically: true, encoding: .utf8)
        try lab.on(
            "n2", "network", "create", "--config-only", "--subnet", "10.64.0.0/24", "-o", "parent=eth0", "office")
        try lab.on("n2", "image", "import", try TestImage.archive(), "early:1")
        try lab.on("n2", "network", "create", "--attachable", "open")
        // The constraint forces both tasks onto n1; then n2 becomes eligible too.
        try lab.on("n2", "node", "update", "--label-add", "place=here", "n1")
        try lab.on(
            "n2", "service", "create", "--quiet", "--no-resolve-image", "--name", "leaning", "--replicas", "2",
            "--constraint", "node.labels.place==here", "--stop-grace-period", "0s", "box:1", "sleep", "100000")
        try lab.on("n2", "node", "update", "--label-add", "place=here", "n2")
    }

    private func removeWhatWasPrepared() throws {
        try lab.on("n2", "service", "rm", "leaning")
        for node in ["n1", "n2"] { try lab.on("n2", "node", "update", "--label-rm", "place", node) }
        try lab.on("n2", "network", "rm", "open", "office")
        try lab.on("n2", "image", "rm", "early:1")
    }

    /// Tries each new feature while one node is too old for it. The feature is rejected by name or deferred, and the
    /// old node keeps working.
    func triesEveryFeature(beside old: String) throws {
        guard isOfTheFirstVersion else { return }
        try prepareForRefusals()
        let create = ["service", "create", "--detach", "--no-resolve-image", "--name"]
        let creations = UpgradedCluster.newOptions.map { ($0.what, create + ["early"] + $0.options + ["box:1"]) }
        for (what, words) in creations + otherCommands {
            let result = try lab.exec("n2", ["swarmctl"] + words)
            #expect(
                result.status == 1
                    && result.errors.contains("\(what) needs version 0.2.0 on every node: node \(old) runs"),
                "\(words): \(result)")
        }
        let later = ["later", "--replicas", "0", "--network", "inner", "--endpoint-mode", "vip", "box:1", "sleep", "9"]
        let delayed = try lab.exec("n2", ["swarmctl"] + create + later)
        #expect(delayed.status == 0 && delayed.errors.contains("resolves to its tasks' addresses"), "\(delayed)")

        try doesWithoutLabelsAndPlatforms(beside: old)
        // A worker asks a manager, which may be the old one.
        for node in ["n2", "n4"] {
            let joined = try lab.exec(node, ["swarmctl", "run", "--rm", "--network", "open", "box:1", "true"])
            #expect(
                joined.status == 125
                    && (joined.errors.contains("needs version 0.2.0 on every node: node \(old) runs 0.1.0")
                        || node == "n4" && joined.errors.contains("runs an earlier version")),
                "\(node): \(joined)")
        }
        try removeWhatWasPrepared()

        let tasks = try lab.tasks(of: "changing", on: "n2").filter(\.isRunning)
        for node in ["n1", old] {
            let task = try #require(tasks.first { $0.node == node })
            let result = try lab.exec("n2", ["swarmctl", "exec", task.id, "echo", "inside"])
            if node == old {
                #expect(result.status != 0 && result.errors.contains("node \(old) runs 0.1.0"), "\(result)")
            } else {
                #expect(result.output == "inside\n", "\(result)")
            }
        }
    }

    /// Clients send volume labels and platforms on their own, so these cause a warning instead of an error.
    private func doesWithoutLabelsAndPlatforms(beside old: String) throws {
        let spec = """
            {"Name": "plainer", "Mode": {"Replicated": {"Replicas": 0}}, "TaskTemplate": {
                "ContainerSpec": {"Image": "box:1", "Mounts": [{
                    "Type": "volume", "Source": "labelled", "Target": "/l", "VolumeOptions": {"Labels": {"a": "b"}}}]},
                "Placement": {"Platforms": [{"Architecture": "riscv64", "OS": "linux"}]}}}
            """
        let client = SocketClient(path: "\(lab.folder)/n2/swarm.sock", timeoutMilliseconds: 10_000)
        let reply = client.request("POST", "/v1.47/services/create", body: Data(spec.utf8))
        guard case .status(let status, let answer) = reply else { throw LabError("n2 does not answer") }
        let text = String(decoding: answer, as: UTF8.self)
        #expect(status == 201, "\(text)")
        for warning in [
            "volumes are created without their labels: a volume with labels needs version 0.2.0",
            "tasks may be placed on nodes with another platform than the image: ", "node \(old) runs 0.1.0",
        ] { #expect(text.contains(warning), "\(text)") }
        try lab.on("n2", "service", "rm", "plainer")
    }

    /// Checks that deferred features take effect automatically once the last node is upgraded.
    func getsWhatWaited() throws {
        guard isOfTheFirstVersion else { return }
        for service in ["later", "web"] {
            try lab.waitUntil("\(service) has its virtual IP") {
                try lab.on("n1", "service", "inspect", service, "--format", "{{json .Endpoint}}").contains("VirtualIPs")
            }
        }
        try lab.on("n1", "service", "rm", "later")
    }

    /// Starts clients that write continuously through these managers, until the returned function is called. If the
    /// leader dies, the managers retry writes whose outcome is unknown.
    func writeMeanwhile(by managers: [String]) throws -> () throws -> Void {
        let script = """
            import http.client, json, os, socket, sys, threading, time
            stop, sockets, made, problems = sys.argv[1], sys.argv[2:], [], []
            class Connection(http.client.HTTPConnection):
                def connect(self):
                    self.sock = socket.socket(socket.AF_UNIX)
                    self.sock.settimeout(self.timeout)
                    self.sock.connect(self.host)
            def write(writer):
                connection, number = Connection("swarm", timeout=60), 0
                connection.host = sockets[writer % len(sockets)]
                headers = {"Host": "swarm", "Content-Type": "application/json"}
                while not os.path.exists(stop):
                    name, number = "write-%d-%d" % (writer, number), number + 1
                    body = json.dumps({"Name": name, "Data": "eA=="})
                    try:
                        connection.request("POST", "/configs/create", body, headers)
                        answer = connection.getresponse()
                        text = answer.read()
                        if answer.status == 201: made.append(name)
                        else: problems.append("%s: %d %s" % (name, answer.status, text[:300]))
                    except Exception as error:
                        problems.append("%s: %r" % (name, error))
                        connection.close()
                    time.sleep(0.01)
            writers = [threading.Thread(target=write, args=(number,)) for number in range(6)]
            for writer in writers: writer.start()
            for writer in writers: writer.join()
            print(json.dumps({"made": made, "problems": problems}), flush=True)
            """
        let base = "\(lab.folder)/writes"
        let sockets = managers.map { "\(lab.folder)/\($0)/swarm.sock" }
        _ = try lab.start(
            "outside", ["/usr/bin/python3", "-c", script, "\(base).stop"] + sockets, output: "\(base).json")
        return { [lab] in
            // The first writes wait for the next leader, which may be elected before any further write is sent.
            try lab.waitUntil("clients go on writing") {
                try lab.configs(on: managers[0]).count { $0.hasPrefix("write-") } > 20
            }
            try "".write(toFile: "\(base).stop", atomically: true, encoding: .utf8)
            var report: [String: [String]] = [:]
            try lab.waitUntil("the last write has ended") {
                let text = try Data(contentsOf: URL(fileURLWithPath: "\(base).json"))
                report = try JSONDecoder().decode([String: [String]].self, from: text)
                return true
            }
            let made = Set(report["made"] ?? [])
            print("writes while the leader was replaced: \(made.count) made, problems: \(report["problems"] ?? [])")
            #expect(made.count > 20 && report["problems"] == [])
            for manager in managers {
                #expect(Set(try lab.configs(on: manager)).isSuperset(of: made), "\(manager) lacks writes")
            }
        }
    }
}
