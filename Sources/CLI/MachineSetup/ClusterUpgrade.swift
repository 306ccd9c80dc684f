import DockerSchema
import HostCheck
import SwarmClient

/// Carries out an upgrade. It keeps no record: the programs that each node runs tell what is left to do.
package struct ClusterUpgrade {
    /// The nodes to upgrade, in the order of `machines`.
    let ids: [String]
    var machines: [Machine]
    /// All nodes of the cluster, as last seen.
    var nodes: [UpgradeNode]
    let unlockKey: String?
    let timeout: Duration
    /// The IDs of nodes that run the package.
    var upgraded: Set<String> = []

    package init(ids: [String], machines: [Machine], nodes: [UpgradeNode], unlockKey: String?, timeout: Duration) {
        (self.ids, self.machines, self.nodes) = (ids, machines, nodes)
        (self.unlockKey, self.timeout) = (unlockKey, timeout)
    }

    /// The nodes that are left, in their order.
    package var pending: [UpgradeNode] {
        UpgradePlan.order(nodes.filter { ids.contains($0.id) && !upgraded.contains($0.id) })
    }

    package var steps: [String] {
        pending.map {
            "upgrade the \($0.role) \($0.name) from \($0.version) to \(machine($0.id).staged?.version ?? "")"
        }
    }

    private func machine(_ id: String) -> Machine { machines[ids.firstIndex(of: id) ?? 0] }

    /// Verifies that each login leads to its node, and unpacks the package there.
    ///
    /// - Parameter addresses: the nodes' addresses, which identify a machine whose daemon cannot tell its node.
    package mutating func check(_ packages: [NodePackage], addresses: [String]) async throws {
        try await machines.update { try await $0.survey() }
        for (index, machine) in machines.enumerated() {
            let name = nodes.first { $0.id == ids[index] }?.name ?? ids[index]
            let hasAddress = machine.facts.addresses.contains { $0.text == addresses[index] }
            let isSilent = machine.swarm == nil || machine.swarm?.LocalNodeState == "locked"
            let isInstalled = machine.facts.program != nil || machine.facts.isHalfInstalled
            if isInstalled, isSilent ? hasAddress : machine.swarm?.NodeID == ids[index] { continue }
            machines[index].findings.append(
                .problem(
                    isInstalled
                        ? "it is not the node \(name)" : "it has no swarmd.service, and should be the node \(name)",
                    "Name the node's login with --machine \(name)=USER@HOST, or leave it out with --skip \(name)"))
        }
        try await machines.update { if $0.findings.isEmpty { try await $0.stage(packages) } }
        try machines.judge(force: false)
        let versions = Set(machines.compactMap { $0.staged?.version }).sorted()
        guard versions.count == 1 else {
            throw CommandFailure("the packages have different versions: \(versions.joined(separator: ", "))")
        }
        guard !UpgradePlan.isTooOld(versions[0], for: nodes) else {
            throw CommandFailure(
                "all nodes run a later version than \(versions[0]), which may be unable to read their data. Nothing was "
                    + "changed. To go back, " + UpgradePlan.restoring("BACKUP", keyFile: "KEY"))
        }
        if let obstacle = UpgradePlan.obstacle(toRolling: versions[0], among: nodes) { throw CommandFailure(obstacle) }
        for (id, machine) in zip(ids, machines) {
            guard let staged = machine.staged, !machine.facts.isHalfInstalled, machine.swarm != nil,
                try await machine.outcome(of: MachineScripts.runsStaged(staged.kind, in: staged.folder)).status == 0
            else { continue }
            machine.say("runs this package already")
            upgraded.insert(id)
        }
        try await refresh()
        // Broken nodes that take part are repaired first, or stop the upgrade. Skipped ones stay broken.
        var expected = nodes
        for index in expected.indices where ids.contains(expected[index].id) { expected[index].trouble = nil }
        for node in pending { try ClusterUpgrade.checkMajority(restarting: node, among: expected) }
    }

    /// Prints the firewall rules that take effect with the package and the unit that it ends, and returns whether there
    /// are any.
    package func announceSideEffects() async throws -> Bool {
        var affected = pending.map { machine($0.id) }
        try await affected.update { machine in
            let found = try await ClusterSetup.hostFindings(of: machine) { $0 == .overrides }
            machine.findings = found.map { MachineFinding(severity: .warning, message: $0.message, remedy: $0.remedy) }
            if let end = machine.facts.endOfDashboardUnit(with: machine.staged?.version ?? "") {
                machine.findings.append(end)
            }
        }
        affected.printFindings()
        return affected.contains { !$0.findings.isEmpty }
    }

    static func checkMajority(restarting node: UpgradeNode, among nodes: [UpgradeNode]) throws {
        guard let danger = UpgradePlan.danger(ofRestarting: node, among: nodes) else { return }
        throw CommandFailure("\(danger). Bring that manager back or demote it, and run this command again")
    }

    /// Reads the list of nodes from the first manager that has one.
    @discardableResult
    private mutating func refresh(preferablyNotFrom id: String? = nil) async throws -> Bool {
        let managers = UpgradePlan.order(nodes.filter { $0.isManager && ids.contains($0.id) }).reversed()
        for manager in managers.filter({ $0.id != id }) + managers.filter({ $0.id == id }) {
            guard let listed = try await machine(manager.id).nodes() else { continue }
            nodes = listed.map { UpgradeNode($0) }
            // The managers notice a stopped daemon only after its heartbeats time out.
            for index in nodes.indices where ids.contains(nodes[index].id) && !upgraded.contains(nodes[index].id) {
                if machine(nodes[index].id).swarm == nil { nodes[index].trouble = nodes[index].trouble ?? "silent" }
            }
            return true
        }
        return false
    }

    /// Waits for the nodes that an interrupted command has upgraded.
    package mutating func awaitUpgraded() async throws {
        for node in nodes where upgraded.contains(node.id) {
            guard let absence = try await awaitReturn(of: node.id, steady: .zero) else { continue }
            throw CommandFailure(
                "\(node.name) runs this package, but \(absence). `journalctl -u swarmd` there shows why; --skip "
                    + "\(node.name) continues without it", status: .notReached)
        }
    }

    /// - Parameter beforeLast: gets the last node's name, and throws to stop.
    package mutating func run(restoring: String, beforeLast: (String) throws -> Void) async throws {
        // The order is decided anew for each node, because the leader may change.
        while let node = pending.first {
            let machine = machine(node.id)
            guard let staged = machine.staged else { return }
            try ClusterUpgrade.checkMajority(restarting: node, among: nodes)
            let skipped = nodes.filter { !ids.contains($0.id) }
            if pending.count == 1, UpgradePlan.endsTheWayBack(node, to: staged.version, skipped: skipped) {
                try beforeLast(node.name)
            }
            machine.say("upgrading the \(node.role) \(node.name) to \(staged.version)")
            upgraded.insert(node.id)
            do {
                try await machine.run(
                    MachineScripts.install(staged.kind, in: staged.folder, isFirst: false), to: "install the package",
                    seconds: MachineLimits.installSeconds)
                if let absence = try await awaitReturn(of: node.id, steady: .seconds(MachineLimits.steadySeconds)) {
                    let log = await machine.log()
                    throw CommandFailure(
                        "\(node.name) did not return within \(Humanize.duration(timeout)): \(absence)\(log)")
                }
            } catch let failure as CommandFailure {
                let advice = UpgradePlan.wayBack(
                    from: node, kind: staged.kind, untouched: pending.map(\.name), restoring: restoring)
                throw CommandFailure(failure.message + "\nThe upgrade has stopped. " + advice, status: .notReached)
            }
            machine.say("\(node.name) is back, with \(staged.version)")
        }
    }

    /// Unlocks the node if necessary, and waits until it works with the new programs.
    ///
    /// - Parameter steady: how long one process must have worked.
    /// - Returns: what is missing after the timeout.
    private mutating func awaitReturn(of id: String, steady: Duration) async throws -> String? {
        let machine = machine(id)
        guard let staged = machine.staged else { return nil }
        let key = unlockKey
        let script =
            "pid=$(\(MachineScripts.mainProcess)); [ /proc/$pid/exe -ef \(staged.folder)/swarmd ]; echo $pid"
        var seen: (process: String, since: ContinuousClock.Instant)?
        return try await MachineWait.until(timeout + steady) {
            let process = try await machine.outcome(of: script)
            guard process.status == 0 else { return "the new swarmd does not run" }
            if let absence = try await machine.absence(unlockKey: key) { return absence }
            if seen?.process != process.output { seen = (process.output, .now) }
            guard let since = seen?.since, ContinuousClock.now - since >= steady else {
                return "swarmd keeps restarting"
            }
            guard try await refresh(preferablyNotFrom: id) else { return "the managers do not list the nodes" }
            return UpgradePlan.absence(of: id, version: staged.version, among: nodes)
        }
    }
}
