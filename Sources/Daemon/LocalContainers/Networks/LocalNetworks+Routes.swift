package import ClusterModel
import LinuxSystem
package import Logging
import NodeNetwork
package import Primitives
package import WorkerNode

extension LocalNetworks {
    private static let routeInterval = Duration.seconds(1)
    /// Lengthens the interval on machines with large routing tables.
    private static let intervalPerRoute = Duration.milliseconds(5)
    private static let routeRetryInterval = Duration.seconds(60)

    /// The destinations in all routing tables; nil, after a warning, if they cannot be read.
    package static func readRoutes(_ log: Logger) -> [IPv4Network]? {
        do { return try RoutingTables.destinations() } catch {
            log.warning("automatic subnets may overlap this machine's routes, so use --subnet: \(error)")
            return nil
        }
    }

    /// The node's report to the managers.
    package func routes() async -> NodeRoutes? {
        guard let own = Self.readRoutes(log) else { return nil }
        return await routeReport(of: own)
    }

    private func routeReport(of routes: [IPv4Network]) async -> NodeRoutes {
        var report = table.report(of: routes)
        report.unguardedPorts = await machine.unguardedPorts()
        report.takenPorts = await machine.takenPorts()
        return report
    }

    /// Reports this machine's routes and learns those of the other nodes, until cancelled.
    package func exchangeRoutes(
        through worker: Worker, shortfalls: @Sendable () -> [Shortfall], onLearning: @Sendable ([IPv4Network]) -> Void
    ) async {
        defer { clusterRoutes = [] }
        var interval = Duration.zero
        while (try? await PollTimer.wait(interval)) != nil {
            let own = Self.readRoutes(log)
            if let own {
                var report = await routeReport(of: own)
                report.shortfalls = shortfalls()
                await worker.report(routes: report)
            }
            clusterRoutes = await worker.clusterRoutes
            onLearning(clusterRoutes)
            interval = own.map { Self.routeInterval + Self.intervalPerRoute * $0.count } ?? Self.routeRetryInterval
        }
    }
}

extension NetworkTable {
    func report(of routes: [IPv4Network]) -> NodeRoutes {
        // An overlap with a wide route is no problem if no other subnet would be better.
        let avoidable = AddressPlan.pools(avoiding: routes).isEmpty ? routes.filter { !$0.isWideRoute } : routes
        let overlaps = sorted.compactMap { network -> NodeRoutes.LocalOverlap? in
            guard network.kind == .bridge, let subnet = network.addresses?.subnet,
                let route = avoidable.first(where: subnet.overlaps)
            else { return nil }
            return NodeRoutes.LocalOverlap(network: network.name, subnet: subnet, route: route)
        }
        return NodeRoutes(routes, localOverlaps: overlaps).bounded
    }
}
