import AccessSchema
import AsyncHTTPClient
package import DockerSchema

/// Chooses the manager that serves a context's command, and another one when that is lost.
///
/// Another manager gets a command's requests only if its host key or certificate is trusted already, and if it has a
/// leader, the context's cluster and the context's user.
package actor ManagerFailover {
    /// The first path segments at which every manager gives the same service. Other requests, such as those for images and
    /// containers, stay with the manager at which the command began.
    static let clusterPaths: Set<String> = [
        "configs", "events", "info", "networks", "nodes", "registries", "secrets", "services", "sources", "stacks",
        "swarm", "tasks", "users", "version", "whoami",
    ]

    private let context: String
    private let store: ContextStore
    /// The client of the context's own host.
    private let own: EngineClient
    private var known: ContextManagers?
    private var current: EngineClient
    /// Whether the own host managed the known cluster at the start of the command.
    private var isOwnHostManager = false
    /// Counts the changes of `current`.
    private var generation = 0
    private var search: Task<Void, Never>?
    private var nextSearch = ContinuousClock.now

    /// Returns nil if the client could not tell another manager from a stranger.
    package init?(context: String, in store: ContextStore, own: EngineClient) {
        guard own.verifiesHosts else { return nil }
        self.context = context
        self.store = store
        self.own = own
        current = own
        known = store.managers(of: context, at: own.address)
    }

    private var alternatives: [String] { known?.alternatives { store.login(ofNode: $0) } ?? [] }

    // MARK: The start of a command

    /// Returns the command's client. If no manager is well, that is the own host's, whose answers then tell why.
    ///
    /// - Parameter needsManager: false if the own host serves the command as long as it answers at all.
    package func start(needsManager: Bool) async throws -> EngineClient {
        if !alternatives.isEmpty { current = try own.client(at: own.address, as: .first) }
        let began = ContinuousClock.now
        if let fault = await examineOwnHost(needsManager: needsManager), !alternatives.isEmpty {
            let mayBeSlow = began.duration(to: .now) >= .seconds(FailoverLimits.connectSeconds)
            let faults = await move(toOneOf: alternatives, because: fault)
            for line in faults { Console.error(line) }
            // A slow host still gets the usual timeout.
            if generation == 0, mayBeSlow, fault.status == .unreachable { current = own }
        }
        var engine = current
        if generation > 0 { engine.replaces = own.address }
        if generation > 0 || isOwnHostManager && !alternatives.isEmpty { engine.failover = self }
        return engine
    }

    /// Learns the managers from the own host. Returns a fault that another manager may not have.
    private func examineOwnHost(needsManager: Bool) async -> CommandFailure? {
        do {
            let swarm = try await current.probedSwarm()
            if let fault = ManagerFailover.fault(of: swarm) {
                guard needsManager else { return nil }
                // As another node, the host may be in another cluster, which the user now means.
                return swarm.NodeID.isEmpty || swarm.NodeID == known?.node ? fault : nil
            }
            if swarm.Cluster?.ID == known?.cluster {
                learn(swarm, isOwn: true)
            } else {
                // The former cluster is forgotten even if the next request fails.
                known = nil
                store.remember(nil, of: context)
                let user = try await current.probedUser()
                known = ContextManagers(address: own.address, swarm, user: user)
                store.remember(known, of: context)
            }
            isOwnHostManager = true
            return nil
        } catch {
            return (error as? CommandFailure).flatMap { $0.isLossOfManager ? $0 : nil }
        }
    }

    private static func fault(of swarm: Docker.SwarmInfo) -> CommandFailure? {
        if swarm.Cluster != nil { return nil }
        if swarm.LocalNodeState == "locked" { return CommandFailure("it is locked") }
        guard swarm.ControlAvailable else { return CommandFailure("it is not a working manager") }
        var failure = CommandFailure(swarm.Error)
        failure.httpStatus = 503
        return failure
    }

    private func learn(_ swarm: Docker.SwarmInfo, isOwn: Bool = false) {
        guard var changed = known, swarm.Cluster?.ID == changed.cluster else { return }
        changed.update(from: swarm)
        if isOwn { changed.node = swarm.NodeID }
        if changed != known { store.remember(changed, of: context) }
        known = changed
    }

    /// Learns the managers after a command that may have changed them. If that fails, the next command does it.
    package func refresh() async {
        if let swarm = try? await current.probedSwarm() { learn(swarm) }
    }

    // MARK: The search

    /// - Returns: why each address was passed over; empty if one has become the current one.
    private func move(toOneOf addresses: [String], because cause: CommandFailure) async -> [String] {
        var faults: [String: String] = [:]
        var clients: [String: EngineClient] = [:]
        var pending = addresses[...]
        while let address = pending.popFirst() {
            do {
                let client = try clients[address] ?? own.client(at: address, as: .substitute)
                clients[address] = client
                try await verify(client)
                if Console.isTerminal { Console.status("") }
                Console.error("WARNING: using the manager \(address) instead of \(current.address): \(cause.message)")
                (current, generation) = (client, generation + 1)
                return []
            } catch {
                // The lost manager may have been the leader, so one that is in an election gets a second turn.
                if faults[address] == nil, (error as? CommandFailure)?.httpStatus == 503 { pending.append(address) }
                faults[address] = "WARNING: \(address) cannot replace \(current.address): \(error)"
            }
        }
        return addresses.compactMap { faults[$0] }
    }

    private func verify(_ client: EngineClient) async throws {
        let swarm = try await client.probedSwarm()
        if let fault = ManagerFailover.fault(of: swarm) { throw fault }
        guard swarm.Cluster?.ID == known?.cluster else { throw CommandFailure("it manages another cluster") }
        let user = try await client.probedUser()
        guard user == known?.user else {
            throw CommandFailure("the login there is that of \(user ?? "an account of the machine"), not the context's")
        }
        learn(swarm)
    }

    /// Replaces the manager of this generation, unless it is well. Concurrent requests share one search.
    private func replace(_ failed: Int, because cause: CommandFailure) async {
        if search == nil, generation == failed, ContinuousClock.now >= nextSearch {
            search = Task {
                do { try await verify(current) } catch {
                    let others = (alternatives + [own.address]).filter { $0 != current.address }
                    // The request reports its own failure.
                    _ = await move(toOneOf: others, because: cause)
                }
                if generation == failed { nextSearch = .now + .seconds(FailoverLimits.searchIntervalSeconds) }
                search = nil
            }
        }
        await search?.value
    }

    // MARK: Requests

    /// Sends a request to the current manager, and after its loss once to the next, unless it may have changed something.
    ///
    /// - Parameter send: gets the client and the timeout in seconds.
    func answer(
        isRead: Bool, within seconds: Int64?,
        _ send: @Sendable (EngineClient, Int64?) async throws -> HTTPClientResponse
    ) async throws -> HTTPClientResponse {
        let (used, isWatched) = (generation, isRead && seconds == nil)
        do {
            return try await send(current, isWatched ? FailoverLimits.silenceSeconds : seconds)
        } catch var failure as CommandFailure where failure.isLossOfManager && !Task.isCancelled {
            guard isRead || failure.disconnection == .beforeRequest else { throw failure }
            await replace(used, because: failure)
            if generation != used || isWatched && failure.status == .timedOut {
                return try await send(current, seconds)
            }
            // A waiting command then tries again, also after the end of its SSH connection.
            if failure.status == .unreachable, failure.disconnection == nil { failure.disconnection = .duringRequest }
            throw failure
        }
    }
}

extension CommandFailure {
    /// Whether another manager might have answered. All of them would repeat a refusal.
    fileprivate var isLossOfManager: Bool {
        status == .unreachable || status == .timedOut || disconnection != nil || httpStatus == 503
    }
}

extension EngineClient {
    package func probedSwarm() async throws -> Docker.SwarmInfo {
        let response = try await answer("GET", ["info"], within: FailoverLimits.probeSeconds)
        return try await decoded(response, as: Docker.Info.self).Swarm
    }

    /// Returns nil for an account of the machine, and for a daemon that has no users.
    fileprivate func probedUser() async throws -> String? {
        do {
            let response = try await answer("GET", ["whoami"], within: FailoverLimits.probeSeconds)
            let identity = try await decoded(response, as: AccessJSON.Identity.self)
            return identity.IsUser ? identity.Name : nil
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            return nil
        }
    }
}
