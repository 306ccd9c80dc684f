public import ClusterModel
import DoorProxy
import Glibc
import LinuxSystem
public import NodeExchange
import Primitives
public import Telemetry

/// The responses of a route since the proxy's last reload.
public struct ResponseCounts: Sendable {
    /// The first of the route's host names.
    public let host: String
    public let path: String
    public let service: String
    /// By class, such as `2xx`.
    public let counts: [String: UInt64]
    /// The requests whose client gave up before an answer, since the start of swarmd.
    public let abandoned: UInt64
}

extension ClusterNetwork {
    /// Whether the node answers at the front door's ports, and what is wrong.
    public var doorStatus: DoorStatus { machine.proxy.status }

    /// Whether the proxy may still lead to tasks that the view has withdrawn. It takes no commands during a reload.
    public var isDoorBehind: Bool { machine.proxy.isBehind }

    /// Waits for a proxy that ``isDoorBehind``, as long as a reload may take.
    public func awaitDoor() async { await machine.proxy.catchUp() }

    /// Whether this is an entry node, and the leader wants the traffic of some service.
    public var isMeasuringTraffic: Bool { machine.proxy.isMeasuring }

    /// Sends reports as long as ``isMeasuringTraffic``, or until the task is cancelled.
    public func measureTraffic(_ send: @Sendable (DoorTraffic) async -> Void) async {
        await machine.proxy.measure(send)
    }
}

extension NodeNetwork {
    /// Moves the calling thread into the namespace in which the node has its address of the ingress network.
    public static func enterNamespace(runFolder: String) throws {
        try Namespaces.network.enter(try File.open(NodeNamespace.path(in: runFolder), O_RDONLY))
    }

    /// Returns once the proxy routes according to the current view. A proxy of an earlier run is left alone until the
    /// managers have sent one.
    func followFrontDoor(isRepair: Bool = false) async {
        guard let part, part.isActive, let orders = part.httpOrders, let view = part.view else { return }
        accessLog.set(isOn: part.door.map { $0.isEntry && $0.settings.hasAccessLog } ?? false)
        let wish = ProxyControl.Wish { () throws(Failure) in
            var plan = try ProxyPlan(orders, view, node: part.membership.node, unreachable: part.unreachableNodes)
            if plan == nil { return nil }
            for port in part.door?.settings.hostPorts ?? FrontDoor.ports {
                plan?.portRivals[port] = publisher(of: port)
            }
            return plan
        }
        guard proxy.set(wish, isRepair: isRepair) else { return }
        // A proxy that hangs must not hold up names and virtual IPs.
        let (ends, end) = AsyncStream.makeStream(of: Void.self)
        Task { [proxy] in
            await proxy.follow()
            end.finish()
        }
        let timer = Task {
            try await Clock.sleep(for: .seconds(ProxyLimits.followSeconds))
            end.finish()
        }
        for await _ in ends {}
        timer.cancel()
    }

    /// A published port has a forwarding rule, and may have no socket.
    private func publisher(of port: UInt16) -> String? {
        tasks.values.filter { $0.task.ports.contains { $0.protocol == .tcp && $0.publishedPort == port } }
            .max { $0.task.id < $1.task.id }?.title
    }

    /// Names the container or program that has a TCP port; nil if it is free, or the front door's own.
    public func doorRival(at port: UInt16) async -> String? {
        if let publisher = publisher(of: port), !proxy.heldPorts.contains(port) { return publisher }
        return await proxy.rival(at: port)
    }

    /// Empty unless this is a serving entry node.
    public nonisolated func responses() async -> [ResponseCounts] {
        await proxy.responses().map { route, counts in
            ResponseCounts(
                host: route.settings.hosts[0].description, path: route.settings.path, service: route.service,
                counts: counts, abandoned: proxy.abandonedRequests[route.backend] ?? 0)
        }
    }

    public nonisolated func writeResponses(to exposition: inout Exposition) async {
        let routes = await responses()
        exposition.add(NetworkMetric.responses) { samples in
            for route in routes {
                let (host, path) = (route.host, route.path)
                for (code, count) in route.counts.sorted(by: { $0.key < $1.key }) {
                    samples.add(count, ["host": host, "path": path, "service_name": route.service, "code": code])
                }
            }
        }
    }

    func closeFrontDoor() async {
        accessLog.set(isOn: false)
        if proxy.set(.success(nil), isRepair: false) { await proxy.follow() }
    }
}
