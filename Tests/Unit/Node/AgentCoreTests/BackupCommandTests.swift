import AgentCore
import ClusterModel
import NodeExchange
import Primitives
import Testing

@Suite struct BackupCommandTests {
    /// An order of the service 1.
    private func order(_ command: String?, in runner: String? = nil, isMarked: Bool = false) -> BackupOrder {
        var labels = ["swarm.backup": "/backup"]
        (labels["swarm.backup.before"], labels["swarm.backup.service"]) = (command, runner)
        if isMarked { labels[ClusterTask.stackLabel] = "shop" }
        return BackupOrder(
            volume: "data", service: ServiceID(value: 1), labels: labels,
            repository: BackupRepository(location: "/backup", password: "a"))
    }

    @Test func aConfinedServicesCommandRunsInNoOtherService() {
        let tasks = [(UInt128(1), "web"), (2, "agent")].map { id, name in
            ClusterTask(
                id: TaskID(value: id), serviceID: ServiceID(value: id), slot: 1, name: name, serviceName: name,
                serviceVersion: 0, spec: TaskSpec(container: ContainerSpec(image: "a")))
        }
        #expect(tasks.map(order("dump").runsCommand(in:)) == [true, false])
        #expect(tasks.map(order("dump", in: "agent").runsCommand(in:)) == [false, true])
        #expect(tasks.map(order("dump", in: "agent", isMarked: true).runsCommand(in:)) == [false, false])
    }

    @Test func theRunnersOwnOrderWins() {
        let (plain, marked, own) = (order(nil), order("a", in: "db", isMarked: true), order("b", in: "db"))
        #expect(own.replaces(marked) && own.replaces(plain) && marked.replaces(plain))
        #expect(!marked.replaces(own) && !plain.replaces(own) && !plain.replaces(marked) && !order("c").replaces(own))
    }
}
