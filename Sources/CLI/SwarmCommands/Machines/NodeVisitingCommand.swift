import ArgumentParser
import CommandSupport
import DockerSchema
import FoundationEssentials
import MachineSetup
import StackClient
import SwarmClient

/// A command that logs in to the cluster's nodes, and restarts their daemons.
protocol NodeVisitingCommand: EngineCommand {
    /// The command's names in messages.
    static var action: (noun: String, command: String) { get }
    /// The values of `--machine`.
    var logins: [String] { get }
    var dryRun: Bool { get }
}

extension ArgumentHelp {
    static var nodeLogin: ArgumentHelp {
        ArgumentHelp("Login of a node: NODE=[USER@]HOST[:PORT]; repeatable", valueName: "login")
    }
}

extension NodeVisitingCommand {
    var environment: [String: String] { ProcessInfo.processInfo.environment }

    /// Reads the nodes and the contacted one's ID. Retries, because an interrupted command may still restart a manager.
    func contact(
        _ first: EngineClient, key: inout String?
    ) async throws -> (engine: EngineClient, id: String, nodes: [Docker.Node]) {
        var (engine, deadline) = (first, ContinuousClock.Instant?.none)
        while true {
            do {
                try await unlock(engine, key: &key)
                let nodes = try await engine.get(["nodes"], as: [Docker.Node].self)
                let id = try await engine.get(["info"], as: Docker.Info.self).Swarm.NodeID
                return (engine, id, nodes)
            } catch var failure as CommandFailure
                where failure.disconnection != nil || failure.httpStatus == 503
                || failure.isDaemonSilent
            {
                let end = deadline ?? .now + .seconds(MachineLimits.contactSeconds)
                deadline = end
                guard ContinuousClock.now < end else {
                    failure.message +=
                        "\nAny manager can run the \(Self.action.noun): swarmctl -H ssh://USER@MANAGER \(Self.action.command) …"
                    throw failure
                }
                try await Task.sleep(for: .seconds(1))
                // A failed SSH login is final for its client.
                if failure.httpStatus == nil { engine = try connection.engine(environment, usesCurrentContext: true) }
            }
        }
    }

    /// Gets and verifies the key of a cluster that locks its managers, and unlocks the contacted one. It asks although
    /// the API would tell the key: if the command stops, the user needs it.
    private func unlock(_ engine: EngineClient, key: inout String?) async throws {
        let swarm = try await engine.get(["info"], as: Docker.Info.self).Swarm
        let isLocked = swarm.LocalNodeState == "locked"
        if isLocked, dryRun { throw CommandFailure("the manager is locked: run `swarmctl unlock` first") }
        if !isLocked {
            if swarm.LocalNodeState == "inactive" || swarm.LocalNodeState == "active" && !swarm.ControlAvailable {
                throw CommandFailure("the daemon at \(engine.address) is not a manager: name one with -H or --context")
            }
            let spec = try await engine.get(["swarm"], as: Docker.Swarm.self).Spec
            guard spec.EncryptionConfig?.AutoLockManagers == true else { return }
        }
        if dryRun {
            return Console.line("Managers are locked after a restart: the \(Self.action.noun) will ask for the key.")
        }
        let given = try key ?? Pasted.key(Console.secret("Managers are locked after a restart. Enter unlock key: "))
        guard !given.isEmpty else {
            throw CommandFailure(
                "managers need the unlock key after their restart: type it, or give it on standard input")
        }
        key = given
        if isLocked { try await engine.send("POST", ["swarm", "unlock"], [], Docker.UnlockKey(UnlockKey: given)) }
        guard try await engine.get(["swarm", "unlockkey"], as: Docker.UnlockKey.self).UnlockKey == given else {
            throw CommandFailure(
                "this is not the cluster's unlock key (`swarmctl unlock-key` shows it). Nothing was changed")
        }
    }

    static func node(_ name: String, among nodes: [Docker.Node]) throws -> Docker.Node {
        let named = nodes.filter { $0.Description?.Hostname == name }
        let found = named.isEmpty ? nodes.filter { !name.isEmpty && $0.ID.hasPrefix(name) } : named
        guard found.count == 1 else {
            throw CommandFailure("\(found.count) nodes have the name or ID \"\(name)\": `swarmctl node ls` lists them")
        }
        return found[0]
    }

    func destinations(
        of chosen: [Docker.Node], among nodes: [Docker.Node], _ engine: EngineClient, contacted: String
    ) throws -> [SSHDestination] {
        var named: [String: SSHDestination] = [:]
        for text in logins {
            let (name, login) = try FlagValue.pair(text)
            guard !login.isEmpty else { throw CommandFailure("--machine \(text) is not NODE=[USER@]HOST[:PORT]") }
            named[try Self.node(name, among: nodes).ID] = try SSHDestination(machine: login)
        }
        let (store, own) = (ContextStore(environment: environment), SSHDestination(of: engine))
        return try chosen.map { node in
            if let known = named[node.ID] ?? store.login(ofNode: node.ID) { return known }
            if node.ID == contacted, let own { return own }
            guard let address = node.Status.Addr, AddressText.isValid(address) else {
                throw CommandFailure("no login is known for \(UpgradeNode(node).name): add --machine NODE=USER@HOST")
            }
            var destination = try SSHDestination(machine: address.contains(":") ? "[\(address)]" : address)
            (destination.user, destination.port) = (own?.user, own?.port)
            return destination
        }
    }
}
