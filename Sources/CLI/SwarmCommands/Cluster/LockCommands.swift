import ArgumentParser
import CommandSupport
import DockerSchema
import Glibc
import Primitives
import StackClient
import SwarmClient

struct UnlockCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "unlock", abstract: "Unlock this manager after a restart",
        discussion: """
            The key is asked for, or read from standard input.

            EXAMPLES
              swarmctl unlock
              swarmctl unlock < key-file
            """)

    @OptionGroup var connection: ConnectionOptions

    func run(_ engine: EngineClient) async throws {
        let state = try await engine.get(["info"], as: Docker.Info.self).Swarm.LocalNodeState
        guard state == "locked" else {
            throw CommandFailure(state == "inactive" ? "this node is not part of a swarm" : "swarm is not locked")
        }
        let key = Pasted.key(try Console.secret("Enter unlock key: "))
        guard !key.isEmpty else { throw CommandFailure("no key was given on standard input") }
        try await engine.send("POST", ["swarm", "unlock"], [], Docker.UnlockKey(UnlockKey: key))
    }
}

struct UnlockKeyCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "unlock-key", abstract: "Show or change the key that unlocks managers after a restart",
        discussion: """
            EXAMPLES
              swarmctl unlock-key
              swarmctl unlock-key --rotate           # lock managers with a new key
              swarmctl unlock-key -q                 # print only the key
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Lock managers with a new key; earlier backups still need the old one") var rotate = false
    @Flag(name: .shortAndLong, help: "Print only the key") var quiet = false

    func run(_ engine: EngineClient) async throws {
        if rotate {
            let swarm = try await engine.get(["swarm"], as: Docker.Swarm.self)
            guard swarm.Spec.EncryptionConfig?.AutoLockManagers == true else {
                throw CommandFailure(
                    "managers are not locked, so there is no key to rotate: `swarmctl update --autolock true` locks them"
                )
            }
            try await UnlockKeyCommand.lock(engine, swarm.Spec, version: swarm.Version.Index, isQuiet: quiet) {
                if !quiet { Console.line("Successfully rotated the manager unlock key.") }
            }
            return Console.error("Earlier backups still need the old key: make a new backup, or keep the old key.")
        }
        let key = try await UnlockKeyCommand.present(engine)
        guard !key.isEmpty else { throw CommandFailure("no unlock key is set: managers are not locked") }
        if quiet { Console.line(key) } else { UnlockKeyCommand.explain(key) }
    }

    private static func present(_ engine: EngineClient) async throws -> String {
        try await engine.get(["swarm", "unlockkey"], as: Docker.UnlockKey.self).UnlockKey
    }

    /// Locks managers with a new key. The key is printed before it is sent, so that the user has it even if the only
    /// manager is killed at this moment.
    ///
    /// - Parameter onDone: called once they are locked.
    static func lock(
        _ engine: EngineClient, _ spec: Docker.SwarmSpec, version: UInt64, isQuiet: Bool = false, onDone: () -> Void
    ) async throws {
        let new = try await engine.get(["swarm", "unlockkey"], [("fresh", "true")], as: Docker.UnlockKey.self).UnlockKey
        // Docker's daemon ignores `fresh`, and would lock with another key than the one that is printed.
        guard new != (try await present(engine)) else { throw engine.lacks("the request for a new unlock key") }
        if isQuiet { Console.line(new) } else { explain(new) }
        do {
            try await engine.send(
                "POST", ["swarm", "update"], [("version", String(version)), ("rotateManagerUnlockKey", "true")], spec,
                headers: [("X-Swarm-Unlock-Key", new)])
        } catch {
            Console.error("The key above is in force only where `swarmctl unlock-key` prints it, too.")
            throw error
        }
        onDone()
    }

    static func explain(_ key: String) {
        Console.line("To unlock a swarm manager after it restarts, run `swarmctl unlock` and give it this key:\n")
        Console.line("    \(key)\n")
        Console.line("Keep it in a password manager: without it, you cannot unlock a manager after a restart.")
    }
}

struct UpdateCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "update", abstract: "Change the cluster's settings",
        discussion: """
            EXAMPLES
              swarmctl update --autolock true
              swarmctl update --isolate-ingress true --apparmor true
              swarmctl update --cert-expiry 720h --task-history-limit 10
              swarmctl update --default-addr-pool-add 172.20.0.0/16
              swarmctl update --check-images daily
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(
        help: "Require a key to unlock managers after a restart: true or false", completion: .list(["true", "false"]))
    var autolock: Bool?
    @Option(help: "Number of ended tasks to keep per replica", transform: FlagValue.count) var taskHistoryLimit: UInt64?
    @Option(help: "Validity of node certificates, such as 2160h") var certExpiry: String?
    @Option(help: "Time between heartbeats of a node, such as 5s") var dispatcherHeartbeat: String?
    @Option(help: ArgumentHelp("Add an address pool for the subnets of new networks; repeatable", valueName: "cidr"))
    var defaultAddrPoolAdd: [String] = []
    @Option(help: "Look for newer images, beginning now: hourly, daily, weekly or off") var checkImages: String?
    @OptionGroup var protections: ProtectionOptions

    private var changesSpec: Bool {
        autolock != nil || taskHistoryLimit != nil || certExpiry != nil || dispatcherHeartbeat != nil
            || protections.wanted != nil || !defaultAddrPoolAdd.isEmpty
    }

    func validate() throws {
        if !changesSpec, checkImages == nil {
            throw ValidationError(
                "nothing to change: give --autolock, --check-images, --task-history-limit, --cert-expiry, "
                    + "--dispatcher-heartbeat, --default-addr-pool-add, --isolate-ingress or --apparmor")
        }
        try ClusterDurations.check(certExpiry: certExpiry, heartbeat: dispatcherHeartbeat)
    }

    func run(_ engine: EngineClient) async throws {
        if let checkImages { try await engine.scheduleImageCheck(checkImages) }
        guard changesSpec else { return Console.line("Swarm updated.") }
        let swarm = try await engine.get(["swarm"], as: Docker.Swarm.self)
        var spec = swarm.Spec
        if let autolock { spec.EncryptionConfig = Docker.EncryptionConfig(AutoLockManagers: autolock) }
        if let taskHistoryLimit {
            spec.Orchestration = Docker.OrchestrationConfig(TaskHistoryRetentionLimit: taskHistoryLimit)
        }
        if let certExpiry { spec.CAConfig = Docker.CAConfig(NodeCertExpiry: try FlagValue.duration(certExpiry)) }
        if let dispatcherHeartbeat {
            spec.Dispatcher = Docker.DispatcherConfig(HeartbeatPeriod: try FlagValue.duration(dispatcherHeartbeat))
        }
        spec.Protections = protections.wanted
        spec.AddAddrPools = defaultAddrPoolAdd.isEmpty ? nil : defaultAddrPoolAdd
        let wasLocked = swarm.Spec.EncryptionConfig?.AutoLockManagers == true
        if autolock == true, !wasLocked {
            return try await UnlockKeyCommand.lock(engine, spec, version: swarm.Version.Index) {
                Console.line("Swarm updated.")
            }
        }
        try await engine.send("POST", ["swarm", "update"], [("version", String(swarm.Version.Index))], spec)
        Console.line("Swarm updated.")
    }
}
