public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// Allocates published port numbers and tracks their owners.
public enum PublishedPorts {
    public struct Key: Hashable, Sendable {
        var port: UInt16
        var `protocol`: PortProtocol

        init(port: UInt16, protocol: PortProtocol) { (self.port, self.protocol) = (port, `protocol`) }
        public init(_ port: PortConfig) { self.init(port: port.publishedPort, protocol: port.protocol) }
    }

    /// The published ports of all services.
    public struct Book {
        private struct Owner {
            var service: ServiceID
            var name: String
            var mode: PublishMode
            /// The service has released the port, but its old tasks may still use it.
            var isLeaving = false
        }

        private var owners: [Key: [Owner]] = [:]
        /// The ``Service/claimedPorts`` of all services, which include ports requested by number but not allocated yet.
        private var claimed: Set<Key> = []

        public init(_ services: [Service]) {
            for service in services {
                add(service.ports, of: service)
                for port in service.claimedPorts {
                    claimed.insert(Key(port: port.publishedPort, protocol: port.protocol))
                }
            }
        }

        /// Also reserves released ports until their last task has ended, since clients of the next service could still
        /// reach that task.
        ///
        /// - Parameter tasks: at least those with a port that their service has not.
        public init(_ services: [Service], tasks: [ClusterTask], _ tables: ClusterTables) {
            self.init(services)
            var leaving: [Key: [ServiceID: Owner]] = [:]
            for task in tasks where tables.holdsPorts(task) {
                for port in task.ports where port.publishedPort != 0 {
                    let key = Key(port: port.publishedPort, protocol: port.protocol)
                    if owners[key]?.contains(where: { $0.service == task.serviceID }) == true { continue }
                    leaving[key, default: [:]][task.serviceID] = Owner(
                        service: task.serviceID, name: task.serviceName, mode: port.mode, isLeaving: true)
                }
            }
            for (key, found) in leaving {
                owners[key, default: []] += found.sorted { $0.key < $1.key }.map(\.value)
            }
        }

        public mutating func add(_ ports: [PortConfig], of service: Service) {
            for port in ports where port.publishedPort != 0 {
                let owner = Owner(service: service.id, name: service.spec.name, mode: port.mode)
                if isMutant("PORT_GIVEN_TWICE") { continue }
                owners[Key(port: port.publishedPort, protocol: port.protocol), default: []].append(owner)
            }
        }

        /// Why the service cannot use the port; nil if it can.
        ///
        /// Two services may use the same host-mode port; their tasks then run on different nodes.
        public func conflict(of port: PortConfig, for service: ServiceID?) -> String? {
            let others = (owners[Key(port: port.publishedPort, protocol: port.protocol)] ?? [])
                .filter { $0.service != service }
            guard let owner = others.first(where: { $0.mode == .ingress || port.mode == .ingress }) else { return nil }
            let suffix = owner.mode == .host ? " as a host-published port" : ""
            return "port '\(port.publishedPort)' is already in use by service '\(owner.name)' (\(owner.service))"
                + suffix + (owner.isLeaving ? ", whose old tasks still hold it after an update or removal" : "")
        }

        func isFree(_ number: UInt16, _ protocol: PortProtocol) -> Bool {
            let key = Key(port: number, protocol: `protocol`)
            return owners[key]?.isEmpty ?? true && !claimed.contains(key)
        }

        /// Whether any service claims the port. One whose ports are not allocated yet claims only the numbers in its
        /// spec, not its previous ones.
        func isClaimed(_ port: PortConfig) -> Bool {
            claimed.contains(Key(port: port.publishedPort, protocol: port.protocol))
        }
    }

    /// The service's ports with numbers: the requested one, else the previous one, else a free one.
    public static func choose(for service: Service, in book: Book) throws(Failure) -> [PortConfig] {
        var chosen: [PortConfig] = []
        var previous = service.ports
        for asked in service.spec.ports {
            var port = asked
            if asked.publishedPort == 0 {
                // Do not keep a number that another service has requested in the meantime; it would be refused.
                if let index = previous.firstIndex(where: { $0.isChoice(for: asked) && !book.isClaimed($0) }) {
                    port = previous.remove(at: index)
                } else {
                    port.publishedPort = try free(asked.protocol, chosen, book)
                }
            }
            if let conflict = book.conflict(of: port, for: service.id) { throw Failure(.failedPrecondition, conflict) }
            chosen.append(port)
        }
        return chosen
    }

    private static func free(_ protocol: PortProtocol, _ chosen: [PortConfig], _ book: Book) throws(Failure) -> UInt16 {
        let range = OrchestrationLimits.dynamicPorts
        let number = range.first { number in
            book.isFree(number, `protocol`)
                && !chosen.contains { $0.publishedPort == number && $0.protocol == `protocol` }
        }
        guard let number else {
            throw Failure(
                .resourceExhausted,
                "no port from \(range.lowerBound) to \(range.upperBound) is free: publish on a port of your choice")
        }
        return number
    }

    /// A cycle of services that wait for each other's ports, beginning with this one. It is a deadlock as long as each
    /// keeps its tasks until their successors have a port.
    public static func circle(of service: Service, _ tables: ClusterTables) -> [Service]? {
        func waits(_ service: Service) -> Bool { !service.hasChosenPorts }
        guard waits(service) else { return nil }
        // Each service of a cycle waits, so the tasks of the others do not matter.
        var holders: [ClusterTask] = []
        tables.services.forEachUnordered { other in
            if waits(other) { holders += tables.activeTasks(of: other.id).filter(\.holdsPorts) }
        }
        var seen: Set<ServiceID> = []
        var waiting = [[service]]
        holders.sort { $0.id < $1.id }
        while let path = waiting.popLast(), let next = path.last {
            for task in holders where task.serviceID != next.id && isInTheWay(task, of: next) {
                if task.serviceID == service.id { return path }
                guard seen.insert(task.serviceID).inserted, let other = tables.services[task.serviceID],
                    waits(other), !other.isUpdatePaused
                else { continue }
                waiting.append(path + [other])
            }
        }
        return nil
    }

    private static func isInTheWay(_ task: ClusterTask, of service: Service) -> Bool {
        task.ports.contains { held in
            service.spec.ports.contains { asked in
                asked.publishedPort == held.publishedPort && asked.protocol == held.protocol
                    && (asked.mode == .ingress || held.mode == .ingress)
            }
        }
    }

    /// Whether the allocated port matches one of the requested ports.
    public static func isAsked(_ port: PortConfig, of asked: [PortConfig]) -> Bool {
        asked.contains { port.isChoice(for: $0) }
    }
}
