public import ClusterModel
import LinuxSystem
import NodeExchange
import Primitives
import Synchronization

/// Tracks which host ports are in use, by containers or by other programs.
extension NodeNetwork {
    /// Throws if a host-mode port of the container is already in use on this host. Ingress ports are not checked: a
    /// program that holds one keeps it. Otherwise one node's conflict would block the service everywhere.
    func checkPorts(of local: LocalTask) async throws {
        for port in local.task.ports where port.publishedPort != 0 && port.mode == .host {
            guard let binding = port.binding else {
                throw Failure(
                    .invalidArgument,
                    "\(local.title): host address \(port.hostAddress ?? "") of port \(port.title) is not an IP address")
            }
            guard let owner = try await owner(of: port, at: binding, for: local) else { continue }
            // Docker clients match this text.
            let bind = "Bind for \(binding.place(port.publishedPort)) failed: port is already allocated"
            throw Failure(
                .alreadyExists,
                "\(local.title): port \(port.title) of this host is in use by \(owner): stop it or publish another port"
                    + (local.isPlain ? " (\(bind))" : ""))
        }
    }

    /// Leads the host-mode ports of a prepared task to it. Throws if one of them is still in use.
    func takePorts(for id: TaskID) async throws {
        guard var local = tasks[id], local.awaitsStart else { return }
        local.awaitsStart = false
        try await checkPorts(of: local)
        tasks[id]?.awaitsStart = false
        if local.task.ports.contains(where: { $0.mode == .host }) { try await reconcile() }
    }

    private func owner(of port: PortConfig, at binding: HostBinding, for local: LocalTask) async throws -> String? {
        if let other = holder(of: port, at: binding, against: local) { return other.title }
        // A plain container conflicts with a service's ingress port, because each would get the other's clients. The
        // exception is a container's port that is bound to a single IPv4 address.
        if local.isPlain, binding.ipv4Address == nil, let service = service(with: port) { return "service \(service)" }
        let wanted = BoundPort(protocol: port.protocol, number: port.publishedPort, binding: binding)
        let threads = try started()
        return try await threads.thread.run {
            do throws(Errno) {
                let sockets = try threads.process.programSockets(wanted.protocol)
                return PortOwner.name(sockets.filter { $0.port.overlaps(wanted) })
            } catch {
                throw Failure(.unavailable, "reading who listens at port \(wanted.title) of this host", cause: error)
            }
        }
    }

    private func holder(of port: PortConfig, at binding: HostBinding, against local: LocalTask?) -> LocalTask? {
        tasks.values.sorted { $0.task.id < $1.task.id }.first { other in
            local?.conflicts(with: other) != false
                && other.task.ports.contains { taken in
                    taken.publishedPort == port.publishedPort && taken.protocol == port.protocol
                        && taken.mode == .host && (taken.binding ?? .everywhere).overlaps(binding)
                }
        }
    }

    /// The name of a service that publishes the port on all nodes, if any.
    private func service(with port: PortConfig) -> String? {
        part?.view?.endpoints.first { endpoint in
            endpoint.ports.contains { $0.publishedPort == port.publishedPort && $0.protocol == port.protocol }
        }?.serviceName
    }

    /// The ingress ports that this node leaves to other programs.
    ///
    /// - Parameter planned: ports to examine too, although no service publishes them yet.
    public func takenPorts(among planned: [PortConfig] = []) async -> [TakenPort] {
        guard let threads else { return [] }
        var found = threads.kernel.takenPorts
        var wanted: [BoundPort] = []
        for port in planned where port.mode == .ingress && port.publishedPort != 0 && service(with: port) == nil {
            let all = BoundPort(
                protocol: port.protocol, number: port.publishedPort, binding: port.binding ?? .everywhere)
            if let other = holder(of: port, at: .allIPv4, against: nil), other.isPlain,
                other.task.ports.contains(where: { $0.publishedPort == all.number && $0.binding?.isWide == true })
            {
                found.append(all.taken(by: other.title))
            } else if let led = all.led {
                wanted.append(led)
            }
        }
        if wanted.isEmpty { return found }
        // After an error, the report of the published port follows.
        let more = try? await threads.thread.run { [wanted] in threads.process.takenPorts(among: wanted) }
        return found + (more ?? [])
    }

    /// Finds a free host port: the first in `range` or, if that is nil, any ephemeral port.
    ///
    /// - Parameters:
    ///   - binding: the host address.
    ///   - taken: ports that are reserved but not published yet.
    public func freePort(
        _ kind: PortProtocol, at binding: HostBinding, in range: ClosedRange<UInt16>?, except taken: Set<UInt16>
    ) async throws -> UInt16 {
        let threads = try started()
        let all = range ?? NetworkLimits.freePorts
        // Start at a random port, because clients may still connect to a recently released one.
        let start = range == nil ? UInt16.random(in: all) : all.lowerBound
        let bound = try await threads.thread.run { PortOwner.all(protocol: kind) }
        let candidates = Array(start...all.upperBound) + Array(all.lowerBound..<start)
        let free = candidates.first { number in
            let port = PortConfig(protocol: kind, targetPort: 0, publishedPort: number, mode: .host)
            return !taken.contains(number) && !bound.contains(number)
                && holder(of: port, at: binding, against: nil) == nil && service(with: port) == nil
        }
        guard let free else {
            throw Failure(
                .resourceExhausted,
                "no port of \(all.lowerBound) to \(all.upperBound)/\(kind.word) of this host is free (all ports are allocated)"
            )
        }
        return free
    }
}

extension LocalTask {
    /// Whether the two cannot have the same host port. Tasks of one service take turns at it: a new one is prepared
    /// while the old one runs.
    func conflicts(with other: LocalTask) -> Bool {
        let takeTurns = (awaitsStart || other.awaitsStart) && task.serviceID == other.task.serviceID
        return task.id != other.task.id && !takeTurns
    }
}

extension PortConfig {
    fileprivate var title: String { "\(publishedPort)/\(`protocol`.word)" }
}

extension BoundPort {
    fileprivate func taken(by owner: String) -> TakenPort {
        TakenPort(`protocol`, number: number, address: binding.ipv4Address, owner: owner)
    }
}

extension NetworkProcess {
    /// The ports at which host programs listen. `network check` reports sockets that cannot be read.
    fileprivate func takenPorts(among ports: [BoundPort]) -> [TakenPort] {
        let sockets = Set(ports.map(\.protocol)).flatMap { (try? programSockets($0)) ?? [] }
        return ports.compactMap { port in
            PortOwner.name(sockets.filter { $0.port.covers(port) }).map { port.taken(by: $0) }
        }
    }
}

/// The state of published ports.
struct HostPortState {
    var claims: PortClaims
    var numbers: InnerPorts
    /// Ingress ports whose conflict with a host program or a container has already been reported.
    var reported: Set<BoundPort> = []
    /// The same ports with their owners, for the managers.
    var taken: [TakenPort] = []
    /// The containers' own numbers of the ports that only this node publishes.
    var targetPorts: [BoundPort: UInt16] = [:]
}

extension KernelNetwork {
    /// Assigns inner ports, leaves occupied ports to host programs, and reports new conflicts. Runs on the network
    /// thread, in the host's namespace.
    func claim(_ ports: PortTable) -> PortTable {
        let (table, news) = hostPorts.withLock { state in
            var current = state ?? formerPorts()
            let table = current.claims.claim(current.numbers.assign(ports), now: Clock.now) { kind in
                (try? process.programSockets(kind)).map { Set($0.map(\.port)) }
            }
            let others = Set(table.ports.flatMap(\.portsOfPrograms)).union(table.containerPorts.keys)
            let news = others.subtracting(current.reported)
            // A program that is just restarting has no name yet.
            if others != current.reported || others.count != current.taken.count {
                let programs = process.takenPorts(among: others.filter { table.containerPorts[$0] == nil })
                current.taken = (programs + table.containerPorts.map { $0.key.taken(by: $0.value) })
                    .sorted { $0.number < $1.number }
            }
            current.reported = others
            current.targetPorts = [:]
            for port in table.ports where !port.isShared {
                current.targetPorts[port.hostPort] = port.targets.first?.port
            }
            state = current
            return (table, news)
        }
        for text in portConflicts(ports.only(news)) { process.tell(text) }
        return table
    }

    private func formerPorts() -> HostPortState {
        let rules = PortRules(Firewall.listing(of: NetworkLimits.table) ?? "")
        return HostPortState(claims: PortClaims(rules), numbers: InnerPorts(rules, relays: process.ledRelays))
    }

    /// Records that the host's rules match the last claimed ports, and that the network process was sent the relays.
    ///
    /// - Returns: the round to pass to ``relaysFollowed(_:)``, or nil if the process has no port to release.
    func hostFollowed(relaysChanged: Bool, isRepair: Bool) -> Int? {
        hostPorts.withLock { state -> Int? in
            state?.numbers.hostFollowed(relaysChanged: relaysChanged)
            // If the process has not responded, the next repair asks it again.
            guard let numbers = state?.numbers, numbers.awaitsRelays, relaysChanged || isRepair else { return nil }
            return numbers.round
        }
    }

    /// Records that the network process has applied the port table of this round.
    func relaysFollowed(_ round: Int) {
        // The round is not confirmed if the process rejected the relays. The next repair sends them again.
        if process.refusesRelays { return }
        hostPorts.withLock { state in state?.numbers.relaysFollowed(round) }
    }

    /// Messages about port conflicts. `wanted` has all ports that containers publish.
    func portConflicts(_ wanted: PortTable) -> [String] {
        var sockets: [PortProtocol: Result<[BoundSocket], Errno>] = [:]
        for kind in Set(wanted.ports.map(\.protocol)) {
            sockets[kind] = Result { () throws(Errno) in try process.programSockets(kind) }
        }
        let claims = hostPorts.withLock { $0?.claims } ?? PortClaims()
        return claims.conflicts(wanted, sockets, owner: PortOwner.name)
            + wanted.containerPorts.map { PortClaims.text($0.key, isOf: $0.value) }.sorted()
    }
}

extension PortTable {
    fileprivate func only(_ some: Set<BoundPort>) -> PortTable {
        var table = self
        table.ports.removeAll { port in !some.contains { port.hostPort.covers($0) } }
        table.containerPorts = containerPorts.filter { some.contains($0.key) }
        return table
    }
}
