public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// Numbers the host-mode ports that a spec leaves open, for a task whose node already uses the service's number.
///
/// The scheduler does this only if the task would otherwise find no node, because clients may know that number.
struct SparePorts {
    private let tables: ClusterTables
    private var book: PublishedPorts.Book?

    init(_ tables: ClusterTables) { self.tables = tables }

    /// Whether the task has open ports, and no stopping task of its service is about to free their numbers.
    func mayRenumber(_ task: ClusterTask) -> Bool {
        let open = tables.openHostPorts(of: task).map { task.ports[$0] }.filter { $0.publishedPort != 0 }
        if open.isEmpty { return false }
        return !tables.tasks(of: task.serviceID).contains { other in
            tables.isStopping(other) && other.ports.contains { open.contains($0) }
        }
    }

    /// The task's ports with numbers that are free on the node; nil if none is left. Spare numbers come from the end of
    /// the range, and those of services from its start.
    mutating func ports(of task: ClusterTask, on load: NodeLoad) -> [PortConfig]? {
        func isFree(_ port: PortConfig) -> Bool { OccupiedPort.all(of: [port]).allSatisfy(load.isFree) }
        var ports = task.ports
        for index in tables.openHostPorts(of: task) where !isFree(ports[index]) {
            let book = self.book ?? PublishedPorts.Book(tables.services.sorted)
            self.book = book
            let number = OrchestrationLimits.dynamicPorts.last { number in
                var port = ports[index]
                port.publishedPort = number
                return book.isFree(number, port.protocol) && isFree(port)
                    && !ports.contains { $0.publishedPort == number }
            }
            guard let number else { return nil }
            ports[index].publishedPort = number
        }
        return ports
    }
}

extension ClusterTables {
    /// The indexes of the task's host-mode ports whose number its spec leaves open.
    fileprivate func openHostPorts(of task: ClusterTask) -> [Int] {
        guard task.ports.contains(where: { $0.mode == .host }), let service = services[task.serviceID] else {
            return []
        }
        let versions = [service.spec.ports, service.previousSpec?.ports ?? []]
        guard let asked = versions.first(where: { PortConfig.isChoice(task.ports, for: $0) }) else { return [] }
        return asked.indices.filter { asked[$0].mode == .host && asked[$0].publishedPort == 0 }
    }

    /// A copy for the scheduler's filters, without the numbers that ``SparePorts`` can replace. It is never stored.
    public func withoutOpenPorts(_ task: ClusterTask) -> ClusterTask {
        var copy = task
        for index in openHostPorts(of: task) { copy.ports[index].publishedPort = 0 }
        return copy
    }
}
