package import DockerSchema
import FoundationEssentials
import HostCheck
package import SwarmClient

/// The steps that `init MACHINE…` and `node add` share. `check` changes nothing; each other step skips what is done.
package struct ClusterSetup {
    /// The options that choose a node's addresses and ports.
    package struct Network: Sendable {
        var advertised: String?
        var listen: String?
        var dataPath: String?
        package var dataPort = MachineLimits.defaultDataPort

        package init(advertised: String? = nil, listen: String? = nil, dataPath: String? = nil) {
            (self.advertised, self.listen, self.dataPath) = (advertised, listen, dataPath)
        }

        var nodePort: UInt16 { listen.flatMap { AddressText.split($0).port } ?? MachineLimits.defaultNodePort }

        /// - Throws: ``CommandFailure`` for an option that cannot apply to this many machines.
        package func validate(machines: Int) throws {
            if let advertised, AddressText.split(advertised).port != nil {
                throw CommandFailure("with machines, give the port as --listen-addr 0.0.0.0:PORT", status: .wrongUsage)
            }
            let host = listen.map { AddressText.split($0).host }
            let options = [("--advertise-addr", advertised), ("--data-path-addr", dataPath), ("--listen-addr", host)]
            for case (let option, let value?) in options where machines > 1 && AddressText.isValid(value) {
                if option == "--listen-addr", ["0.0.0.0", "::"].contains(value) { continue }
                throw CommandFailure(
                    "\(option) \(value) cannot be the address of \(machines) machines: name "
                        + (option == "--listen-addr" ? "0.0.0.0" : "an interface, such as eth1"), status: .wrongUsage)
            }
        }
    }

    /// The cluster that the machines join, if it exists already.
    package struct Cluster: Sendable {
        package var nodes: [Docker.Node]
        /// Seconds by which its clock is ahead of swarmctl's.
        var clockOffset: Int64?
        /// Shells on nodes, other than the named machines, from which the new machines' ports are tested.
        package var witnesses: [MachineShell] = []

        package init(nodes: [Docker.Node], clockOffset: Int64?) {
            (self.nodes, self.clockOffset) = (nodes, clockOffset)
        }

        var managerPorts: [ProbedPort] {
            nodes.compactMap(\.ManagerStatus).filter { $0.Reachability == "reachable" }.compactMap { status in
                let (host, port) = AddressText.split(status.Addr)
                return port.flatMap { AddressText.isValid(host) ? ProbedPort(.tcp, $0, at: host) : nil }
            }
        }
    }

    package var machines: [Machine]
    package var network: Network
    /// The advertised address of each new machine, by its name.
    private var addresses: [String: String] = [:]

    package init(machines: [Machine], network: Network) { (self.machines, self.network) = (machines, network) }

    // MARK: Before the first change

    /// - Parameter given: the packages of `--package`.
    package mutating func check(for cluster: Cluster?, packages given: [NodePackage], force: Bool) async throws {
        let clocks = MachineFinding.clocks(machines.map(\.facts.clockOffset), cluster: cluster?.clockOffset)
        for (index, machine) in machines.enumerated() {
            if let finding = clocks[index] { machines[index].findings.append(finding) }
            if machine.facts.isInstalled, machine.facts.hasIdentity, machine.swarm == nil {
                machines[index].findings.append(
                    .problem(
                        "it is a node of a cluster, and its swarmd does not answer",
                        "Leave it out, or run `systemctl start swarmd` there, which resumes its work in that cluster"))
            }
            guard let swarm = machine.swarm, machine.isMember else { continue }
            if let finding = ClusterSetup.finding(ofMember: swarm, among: cluster?.nodes.map(\.ID) ?? []) {
                machines[index].findings.append(finding)
            }
        }
        let isNeeded = machines.contains { !$0.facts.isInstalled && $0.facts.unfitness == nil }
        let packages = given.isEmpty && isNeeded ? try NodePackage.own() : given
        let hasDefaultPorts =
            network.nodePort == MachineLimits.defaultNodePort && network.dataPort == MachineLimits.defaultDataPort
        let versions = Set(cluster?.nodes.compactMap { $0.Description?.Engine.EngineVersion } ?? [])
        try await machines.update { machine in
            guard !machine.isMember else { return machine.say("is a node already") }
            // The cluster may refuse an earlier version, and `upgrade` reaches only nodes.
            let isBehind = UpgradePlan.isEarlier(machine.facts.version, thanAll: versions)
            if machine.facts.isInstalled, given.isEmpty || !isBehind {
                machine.say("swarmd \(machine.facts.version) is installed already, and stays")
            } else {
                try await machine.stage(packages)
            }
            guard machine.facts.isInstalled || machine.staged != nil else { return }
            let findings = try await ClusterSetup.hostFindings(of: machine) { hasDefaultPorts || $0 != .ports }
            // The installation may settle a note, so `testResult` prints them.
            machine.findings += findings.filter { $0.severity != .note }
            let version = machine.staged?.version ?? machine.facts.version
            guard !versions.isEmpty, !versions.contains(version) else { return }
            machine.findings.append(
                MachineFinding(
                    severity: .warning,
                    message:
                        "it will run \(version), and the cluster runs \(versions.sorted().joined(separator: ", "))",
                    remedy: UpgradePlan.isEarlier(version, thanAll: versions)
                        ? "If the cluster refuses it, name the cluster's version with --package FILE"
                        : "`swarmctl upgrade PACKAGE` brings all nodes to one version"))
        }
        try await chooseAddresses(toward: cluster?.managerPorts.first?.address)
        try await probe(cluster)
        try machines.judge(force: force)
    }

    /// Returns nil for a working node of this cluster. Pure.
    static func finding(ofMember swarm: Docker.SwarmInfo, among ids: [String]) -> MachineFinding? {
        if swarm.LocalNodeState == "locked" { return .problem("it is a locked manager", "Run `swarmctl unlock` there") }
        if ids.contains(swarm.NodeID) { return nil }
        return .problem(
            "it is a node of another cluster, or was removed from this one",
            "Leave it out, or run `swarmctl leave` there, which ends its tasks")
    }

    /// Runs `swarmctl check` on the machine.
    static func hostFindings(of machine: Machine, about isWanted: (Subject?) -> Bool) async throws -> [MachineFinding] {
        let outcome = try await machine.outcome(of: "\(machine.swarmctl) check --format json")
        let rows = outcome.output.split(separator: "\n").compactMap {
            try? JSONDecoder().decode([String: String].self, from: Data($0.utf8))
        }
        if outcome.status != 0, rows.isEmpty {
            return [MachineFinding(severity: .doubt, message: "`swarmctl check` failed", remedy: outcome.lastWords)]
        }
        let severities: [String?: MachineFinding.Severity] = ["problem": .doubt, "note": .note]
        return rows.filter { isWanted(Subject(rawValue: $0["Subject"] ?? "")) }.map {
            MachineFinding(
                severity: severities[$0["Severity"]] ?? .warning, message: $0["Message"] ?? "",
                remedy: $0["Remedy"] ?? "")
        }
    }

    /// The first machine takes the address at which ssh reached it, the others the one that leads to a manager.
    private mutating func chooseAddresses(toward manager: String?) async throws {
        var target = manager
        for (index, machine) in machines.enumerated() where !machine.isMember {
            let interfaces = machine.facts.addresses.map { "\($0.interface) (\($0.text))" }.joined(separator: ", ")
            let missing = [network.advertised, network.dataPath].compactMap { $0 }
                .filter { machine.facts.address(named: $0) == nil }
            if let name = missing.first {
                machines[index].findings.append(
                    .problem("it has no interface \(name) with an address", "Choose one of: \(interfaces)"))
                continue
            }
            var candidates = [machine.loginAddress]
            if let target {
                let source = try await machine.run(MachineScripts.source(toward: target), to: "look up a route")
                candidates.insert(source, at: 0)
            }
            let named = network.advertised.flatMap { machine.facts.address(named: $0) }
            guard let address = named ?? machine.facts.address(preferring: candidates) else {
                machines[index].findings.append(
                    .problem("it has no address that other machines can reach", "Name one with --advertise-addr"))
                continue
            }
            addresses[machine.name] = address
            target = target ?? address
        }
    }

    /// Tests both ports of each new machine from all others, and the managers' port from each new machine. The UDP port
    /// of a running node cannot be tested: it answers only encrypted packets.
    private mutating func probe(_ cluster: Cluster?) async throws {
        var own: [String: [ProbedPort]] = [:]
        for machine in machines where machine.facts.isInstalled || machine.staged != nil {
            guard let address = addresses[machine.name] else { continue }
            let dataAddress = network.dataPath.flatMap { machine.facts.address(named: $0) } ?? address
            own[machine.name] = [
                ProbedPort(.tcp, network.nodePort, at: address), ProbedPort(.udp, network.dataPort, at: dataAddress),
            ]
        }
        if own.isEmpty || cluster == nil && machines.count == 1 { return }
        var open: [(port: ProbedPort, owner: Int)] = []
        var sources = (cluster?.witnesses ?? []).map { Machine(shell: $0, user: "", loginAddress: "") }
        sources += machines.filter(\.isMember)
        for (index, machine) in machines.enumerated() {
            guard let ports = own[machine.name] else { continue }
            let outcome = try await machine.outcome(of: MachineScripts.listen(machine.swarmctl, at: ports))
            guard outcome.errors.isEmpty else {
                machines[index].findings.append(
                    MachineFinding(
                        severity: .warning, message: "its ports were not tested: \(outcome.lastWords)",
                        remedy: "Other nodes must reach \(network.nodePort)/tcp and \(network.dataPort)/udp"))
                continue
            }
            let failures = ProbedPort.failures(in: outcome.output)
            for (port, reason) in failures {
                machines[index].findings.append(
                    MachineFinding(
                        severity: .doubt,
                        message:
                            "cannot listen at \(port.address), port \(port.number)/\(port.transport.rawValue): \(reason)",
                        remedy: "Stop the program that uses the port, or choose another port or address"))
            }
            open += ports.filter { port in !failures.contains { $0.port == port } }.map { ($0, index) }
            sources.append(machine)
        }
        let managers = cluster?.managerPorts ?? []
        let (targets, listeners) = (open.map(\.port), own)
        try await sources.update { source in
            let ports = listeners[source.name].map { own in targets.filter { !own.contains($0) } + managers } ?? targets
            guard !ports.isEmpty else { return }
            let words = MachineShell.command(ports.map(\.description))
            let outcome = try await source.outcome(of: "\(source.swarmctl) system probe \(words)")
            source.unreached = Dictionary(ProbedPort.failures(in: outcome.output).map { ($0.port, $0.reason) }) {
                first, _ in first
            }
            if outcome.status == 0, source.unreached.isEmpty { source.say("reaches the other machines' ports") }
        }
        for (port, owner) in open {
            let failed = sources.filter { $0.unreached[port] != nil }
            guard let reason = failed.first?.unreached[port] else { continue }
            machines[owner].findings.append(.closed(port, from: failed.map(\.name), reason: reason))
        }
        for source in sources {
            guard let index = machines.firstIndex(where: { $0.name == source.name }) else { continue }
            for port in managers {
                guard let reason = source.unreached[port] else { continue }
                machines[index].findings.append(.closed(port, from: [source.name], reason: reason))
            }
        }
        try await machines.update { try await $0.run("stop_listener", to: "end the test of the ports") }
    }

    // MARK: Changes

    /// Installs the staged packages, and waits until every daemon answers.
    package mutating func install() async throws {
        try await machines.update { machine in
            if let staged = machine.staged {
                machine.say("installing swarmd \(staged.version)")
                try await machine.run(
                    MachineScripts.install(staged.kind, in: staged.folder, isFirst: true), to: "install swarmd",
                    seconds: MachineLimits.installSeconds)
            }
            try await machine.run(MachineScripts.start, to: "start swarmd")
            let silence = try await MachineWait.until(.seconds(MachineLimits.readySeconds)) {
                machine.swarm = try await machine.swarmInfo()
                return machine.swarm == nil ? "swarmd does not answer after \(MachineLimits.readySeconds) s" : nil
            }
            guard let silence else { return }
            let log = await machine.log()
            throw CommandFailure("\(machine.name): \(silence)\(log)", status: .timedOut)
        }
    }

    /// The options of `init` and `join` for a machine's addresses.
    package func addressOptions(of machine: Machine) -> [String] {
        let options = [
            ("--advertise-addr", addresses[machine.name]), ("--listen-addr", network.listen),
            ("--data-path-addr", network.dataPath),
        ]
        return options.compactMap { name, value in value.map { "\(name)=\($0)" } }
    }

    /// Joins a machine, unless it is a node already.
    package mutating func join(_ index: Int, as role: JoinRole, token: String, options: [String]) async throws {
        let machine = machines[index]
        guard !machine.isMember else { return }
        machine.say("joining as a \(role.rawValue)" + (addresses[machine.name].map { ", at \($0)" } ?? ""))
        let arguments = ["join"] + addressOptions(of: machine) + options + ["-"]
        try await machine.run(MachineScripts.swarmctl(arguments, input: token), to: "join the cluster")
        machines[index].swarm = try await machine.swarmInfo()
    }

    /// Waits until the machines are ready nodes, remembers their logins for `upgrade`, and tests them.
    package func finish(nodes: () async throws -> [Docker.Node]?) async throws {
        let store = ContextStore(environment: ProcessInfo.processInfo.environment)
        var listed: [Docker.Node] = []
        let obstacle = try await MachineWait.until(.seconds(MachineLimits.readySeconds)) {
            guard let current = try await nodes() else { return "the managers do not list the nodes" }
            listed = current
            return machines.lazy.compactMap { machine -> String? in
                guard let node = current.first(where: { $0.ID == machine.swarm?.NodeID }) else {
                    return "\(machine.name) is not a node of this cluster"
                }
                return UpgradeNode(node).trouble.map { "\(machine.name) is \($0)" }
            }.first
        }
        if let obstacle {
            throw CommandFailure(
                "after \(MachineLimits.readySeconds) s, \(obstacle): `journalctl -u swarmd` there shows why",
                status: .timedOut)
        }
        for machine in machines {
            guard let node = listed.first(where: { $0.ID == machine.swarm?.NodeID }) else { continue }
            machine.say("ready, as the \(node.Spec.Role ?? "node") \(machine.facts.hostname)")
            store.remember(machine.shell.destination, ofNode: node.ID)
            if machine.staged?.folder == ProgramFolders.optional {
                store.rememberNeedOfPath(machine.shell.destination)
            }
        }
        try await testResult(hasPeers: listed.count > 1)
    }

    /// Prints the findings that `check` has not printed. None fails the command, because the machines are nodes now.
    private func testResult(hasPeers: Bool) async throws {
        var tested = machines
        try await tested.update { machine in
            var found: [MachineFinding] = []
            do {
                // This command has chosen among the addresses.
                found = try await ClusterSetup.hostFindings(of: machine) { $0 != .addresses }
                if hasPeers, let paths = try await NewNodePaths.settled(machine.networkCheck) {
                    if let success = paths.success { Console.error("\(machine.name): \(success) works") }
                    found += paths.findings
                }
            } catch {
                found.append(.untested("\(error)"))
            }
            let printed = machine.findings
            machine.findings = found.filter { !printed.contains($0) }
        }
        tested.printFindings()
    }

    /// Adds to the error of a change that repeating the command finishes it.
    package static func repeatable(_ changes: () async throws -> Void) async throws {
        do { try await changes() } catch var failure as CommandFailure {
            failure.message += "\nWhen that is solved, run the same command again: it continues where it stopped"
            throw failure
        }
    }
}
