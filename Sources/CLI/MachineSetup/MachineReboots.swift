import DockerSchema
import FoundationEssentials
package import SwarmClient

/// Reboots the machines of nodes through SSH, and logs in again afterwards.
package struct MachineReboots {
    /// A file that no boot keeps.
    private static let mark = "/run/swarmctl-reboot"
    /// These files identify a running machine. The boot ID alone is shared by its containers.
    private static let identity = ["/proc/sys/kernel/random/boot_id", "/proc/sys/kernel/hostname"]

    /// By node ID.
    private var machines: [String: Machine] = [:]
    private var password: String?
    /// The IDs of the nodes that have gone down.
    package private(set) var rebooted: Set<String> = []
    /// The node on whose machine this command runs.
    package private(set) var ownNode: String?

    /// Logs in, and verifies that each login leads to its node.
    package init(_ nodes: [UpgradeNode], at destinations: [SSHDestination]) async throws {
        var opened = try await MachineLogin.open(
            destinations, advice: ". --machine NODE=USER@HOST names another login", password: &password)
        try await opened.update { try await $0.survey() }
        let own = Self.identity.compactMap { try? String(contentsOfFile: $0, encoding: .utf8) }.joined().trimmed
        for (node, machine) in zip(nodes, opened) {
            guard machine.swarm?.NodeID == node.id else {
                throw CommandFailure(
                    "\(machine.name) is not the node \(node.name), or has no running swarmd.service. Nothing was changed. "
                        + "Name the node's login with --machine \(node.name)=USER@HOST")
            }
            if try await machine.run(MachineShell.command(["cat"] + Self.identity), to: "read the boot ID") == own {
                ownNode = node.id
            }
            machines[node.id] = machine
        }
    }

    /// The nodes that are left: workers, managers, the leader, and last the machine of this command.
    package func pending(among nodes: [UpgradeNode]) throws -> [UpgradeNode] {
        let left = UpgradePlan.order(nodes.filter { machines[$0.id] != nil })
        for node in left { try ClusterUpgrade.checkMajority(restarting: node, among: nodes) }
        return left.filter { $0.id != ownNode } + left.filter { $0.id == ownNode }
    }

    /// Returns when the machine has booted and its swarmd works; for ``ownNode``, at once.
    package mutating func reboot(_ node: UpgradeNode, unlockKey: String?, timeout: Duration) async throws {
        let deadline = ContinuousClock.now + timeout
        guard let destination = try await shutDown(node, timeout: timeout) else { return }
        rebooted.insert(node.id)
        var returned: Machine?
        let absence = try await MachineWait.until(deadline - .now) {
            do {
                if returned == nil { returned = try await MachineLogin.open([destination], password: &password).first }
                guard let machine = returned, try await machine.outcome(of: "[ ! -e \(Self.mark) ]").status == 0 else {
                    return "it has not rebooted"
                }
                return try await machine.absence(unlockKey: unlockKey)
            } catch let failure as CommandFailure {
                returned = nil
                try await Task.sleep(for: .seconds(MachineLimits.loginRetrySeconds))
                return String(failure.message.prefix { $0 != "\n" })
            }
        }
        guard let absence else { return }
        let log = await returned?.log() ?? ""
        throw CommandFailure("\(node.name) did not return within \(Humanize.duration(timeout)): \(absence)\(log)")
    }

    /// Waits for the end of the login, which holds the machine's lock. Returns where to log in again.
    private mutating func shutDown(_ node: UpgradeNode, timeout: Duration) async throws -> SSHDestination? {
        guard let machine = machines.removeValue(forKey: node.id) else { return nil }
        try await machine.run(": >\(Self.mark)", to: "write \(Self.mark)")
        machine.say("rebooting the \(node.role) \(node.name)")
        do {
            // The shutdown may end the command with a signal.
            try await machine.run("systemctl reboot || [ $? -gt 128 ]", to: "reboot")
            if node.id == ownNode { return nil }
            _ = try await MachineWait.until(timeout) {
                try await machine.outcome(of: ":", seconds: MachineLimits.silenceSeconds).output
            }
        } catch let failure as CommandFailure where failure.status == .unreachable || failure.status == .timedOut {
            return node.id == ownNode ? nil : machine.shell.destination
        }
        throw CommandFailure("\(node.name) did not shut down within \(Humanize.duration(timeout))")
    }
}
