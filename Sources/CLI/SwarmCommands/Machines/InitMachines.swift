import CommandSupport
import DockerSchema
import FoundationEssentials
import LinuxSystem
import MachineSetup
import StackClient
import SwarmClient

/// `swarmctl init MACHINE…`
extension InitCommand {
    /// The number of managers without `--managers`. Two would tolerate no more failures than one.
    static func managerCount(machines: Int) -> Int { machines >= 3 ? 3 : 1 }

    func runOnMachines() async throws {
        let destinations = try machines.map { try SSHDestination(machine: $0) }
        var network = ClusterSetup.Network(advertised: advertiseAddr, listen: listenAddr, dataPath: dataPathAddr)
        network.dataPort = dataPathPort ?? network.dataPort
        try network.validate(machines: destinations.count)
        let given = try packages.map { try NodePackage(path: $0) }
        let store = ContextStore(environment: ProcessInfo.processInfo.environment)
        let context = try InitCommand.context(named: connection.contextName, for: destinations[0], among: store.all())
        // A store without a folder fails now, not after the installation.
        _ = try store.folders(of: context.Name)

        var setup = ClusterSetup(machines: try await MachineLogin.open(destinations), network: network)
        try await setup.machines.update { try await $0.survey() }
        var cluster: ClusterSetup.Cluster?
        if let swarm = setup.machines[0].swarm, swarm.LocalNodeState == "active" {
            let first = setup.machines[0]
            guard swarm.ControlAvailable, let nodes = try await first.nodes() else {
                throw CommandFailure(
                    "\(first.name) is a worker of a cluster, or a manager without a leader: name a working manager "
                        + "first, or run `swarmctl leave` there\nNothing was changed")
            }
            first.say("manages a cluster already, whose settings stay")
            cluster = ClusterSetup.Cluster(nodes: nodes, clockOffset: first.facts.clockOffset)
            setup.network.dataPort = swarm.Cluster?.DataPathPort ?? network.dataPort
        }
        try await setup.check(for: cluster, packages: given, force: force)
        try await ClusterSetup.repeatable {
            try await setup.install()
            try await form(&setup)
            try await save(context, on: setup.machines[0], in: store)
        }
    }

    private func form(_ setup: inout ClusterSetup) async throws {
        let first = setup.machines[0]
        if !first.isMember {
            first.say("creating the cluster")
            let arguments = ["init"] + setup.addressOptions(of: first) + clusterOptions
            try await first.run("swarmctl " + MachineShell.command(arguments) + " >/dev/null", to: "create the cluster")
            setup.machines[0].swarm = try await first.swarmInfo()
        }
        // Before the joins, which may fail: the first manager needs the key after its next restart.
        if autolock {
            UnlockKeyCommand.explain(try await first.run("swarmctl unlock-key -q", to: "get the unlock key"))
        }
        let count = managers ?? InitCommand.managerCount(machines: setup.machines.count)
        for index in setup.machines.indices where !setup.machines[index].isMember {
            let role: JoinRole = index < count ? .manager : .worker
            let token = try await first.run("swarmctl token \(role.rawValue) -q", to: "get the join token")
            try await setup.join(index, as: role, token: token, options: ["--availability=\(availability)"])
        }
        try await setup.finish { try await first.nodes() }
    }

    /// The options for the first machine's `init`, except for its addresses.
    private var clusterOptions: [String] {
        var options: [(String, String?)] = [
            ("data-path-port", dataPathPort?.description), ("default-addr-pool-mask-length", maskLength?.description),
            ("availability", availability), ("task-history-limit", taskHistoryLimit?.description),
            ("cert-expiry", certExpiry), ("dispatcher-heartbeat", dispatcherHeartbeat),
            ("isolate-ingress", protections.isolateIngress?.description),
            ("apparmor", protections.apparmor?.description),
        ]
        for pool in pools { options.append(("default-addr-pool", pool)) }
        return options.compactMap { name, value in value.map { "--\(name)=\($0)" } } + (autolock ? ["--autolock"] : [])
    }

    /// Returns the context for the cluster: an existing one with this address, or a new one. Pure.
    static func context(
        named name: String?, for destination: SSHDestination, among contexts: [StoredContext]
    ) throws -> StoredContext {
        let address = SSHDestination.scheme + destination.name
        if let known = contexts.first(where: { $0.host == address && (name == nil || $0.Name == name) }) {
            return known
        }
        let host = destination.host.replacing(":", with: "-")
        let chosen = name ?? (StoredContext.isValid(name: host) ? host : "swarm-" + host)
        guard StoredContext.isValid(name: chosen) else { throw ContextStore.invalid(chosen) }
        if let other = contexts.first(where: { $0.Name == chosen }) {
            throw CommandFailure(
                "context \"\(chosen)\" exists already, for \(other.host): choose another name with --context NAME")
        }
        return StoredContext(chosen, host: address, description: "Created by swarmctl init")
    }

    private func save(_ context: StoredContext, on machine: Machine, in store: ContextStore) async throws {
        if machine.user != "root" {
            try await machine.run(
                "usermod -aG swarm " + MachineShell.quoted(machine.user), to: "add \(machine.user) to the group swarm")
            machine.say("\(machine.user) is in the group swarm, whose members control the cluster without sudo")
        }
        let name = context.Name
        if try store.find(name) == nil {
            try store.add(context, ClientCertificates(authority: nil, certificate: nil, key: nil))
        }
        if let swarm = try await machine.swarmInfo() {
            store.remember(ContextManagers(address: context.host, swarm, user: nil), of: name)
        }
        // Commands that go to another cluster today, or to this machine's daemon, must keep going there.
        let current = try store.chosen()
        let hasDaemon = File.exists(String(EngineClient.defaultAddress.dropFirst("unix://".count)))
        guard current == name || current == nil && !hasDaemon else {
            return Console.line(
                "The cluster is ready, as the context \"\(name)\". Commands still go to "
                    + (current.map { "the context \"\($0)\"" } ?? "this machine's daemon")
                    + ". To change that: swarmctl context use \(name)")
        }
        try store.choose(name)
        Console.line("The cluster is ready, and \"\(name)\" is the current context. Try: swarmctl node ls")
        Console.line(InitCommand.dashboardHint)
        let choice = DaemonChoice(host: nil, context: name, environment: ProcessInfo.processInfo.environment) { nil }
        if let warning = choice.warning(overriding: name) { Console.error(warning) }
    }
}
