import ClusterModel
import ClusterState
import Primitives
import Testing

/// Concurrent requests that claim the same exclusive resource.
@Suite struct ConflictTests {
    private var tables = ClusterTables()

    private func apply(
        _ changes: [Change], to tables: inout ClusterTables, checks: Bool = true
    ) -> TransactionRefusal? {
        var transaction = Transaction(changes, time: .zero)
        transaction.refusesConflicts = checks
        if case .failure(let refusal) = tables.apply(transaction, at: tables.index + 1) { return refusal }
        return nil
    }

    private func service(_ id: UInt128, _ ports: PortConfig..., address: IPv4Address? = nil) -> Service {
        var task = TaskSpec(container: ContainerSpec(image: "v1"))
        task.networks = [NetworkAttachmentSpec(network: NetworkID(value: 90), address: address)]
        return Service(id: ServiceID(value: id), spec: ServiceSpec(name: "s\(id)", task: task, ports: ports))
    }

    private func port(_ number: UInt16, _ mode: PublishMode = .ingress, _ kind: PortProtocol = .tcp) -> PortConfig {
        PortConfig(protocol: kind, targetPort: 80, publishedPort: number, mode: mode)
    }

    @Test func ofTwoServicesWithOnePortTheSecondIsRefused() {
        var tables = tables
        #expect(apply([.create(.service(service(1, port(80))))], to: &tables) == nil)
        let refusal = apply([.create(.service(service(2, port(80))))], to: &tables)
        #expect(refusal?.description.contains("port '80' is already in use by service 's1'") == true)
        #expect(refusal.map { Failure($0).code } == .alreadyExists)
        #expect(tables.services.count == 1 && tables.service(named: "s2") == nil)
        for other in [
            service(3, port(80, .ingress, .udp)), service(4, port(0)), service(5, port(0)), service(6, port(81, .host)),
            service(7, port(81, .host)),
        ] {
            #expect(apply([.create(.service(other))], to: &tables) == nil, "\(other.spec.name)")
        }
        #expect(apply([.create(.service(service(8, port(81))))], to: &tables) != nil)
    }

    @Test func theHoldersOfAPortAreFoundInTheOrderOfTheirIDs() {
        var tables = tables
        for id in (1...40).reversed() {
            let holder: Service = service(UInt128(id), port(id.isMultiple(of: 10) ? 80 : 81, .host))
            #expect(apply([.create(.service(holder))], to: &tables) == nil)
        }
        let holders: [Service] = tables.services.filter { $0.claimedPorts.first?.publishedPort == 80 }
        #expect(holders.map(\.spec.name) == ["s10", "s20", "s30", "s40"])
    }

    @Test func inOneTransactionServicesSwapTheirPorts() throws {
        var tables = tables
        #expect(
            apply([.create(.service(service(1, port(80)))), .create(.service(service(2, port(81))))], to: &tables)
                == nil)
        var (one, two) = (try #require(tables.service(named: "s1")), try #require(tables.service(named: "s2")))
        one.spec.ports = [port(81)]
        #expect(apply([.update(.service(one), bySpec: true)], to: &tables) != nil)
        two.spec.ports = [port(80)]
        #expect(
            apply([.update(.service(one), bySpec: true), .update(.service(two), bySpec: true)], to: &tables) == nil)
    }

    /// Older versions accepted such services, and all managers must reach the same state from their logs.
    @Test func olderTransactionsAreNotCheckedAndWhatTheyStoredCanChange() throws {
        var tables = tables
        for id in [1, 2] as [UInt128] {
            #expect(apply([.create(.service(service(id, port(80))))], to: &tables, checks: false) == nil)
        }
        var second = try #require(tables.service(named: "s2"))
        second.spec.mode = .replicated(3)
        #expect(apply([.update(.service(second), bySpec: true)], to: &tables) == nil)
    }

    @Test func subnetsAndAddressesHaveOneOwner() throws {
        var tables = tables
        func network(_ id: UInt128, _ subnet: String?, isIngress: Bool = false) -> Change {
            let spec = NetworkSpec(name: "n\(id)", subnet: subnet.flatMap { IPv4Network($0) }, isIngress: isIngress)
            return .create(.network(Network(id: NetworkID(value: id), spec: spec)))
        }
        #expect(apply([network(1, "10.1.0.0/16")], to: &tables) == nil)
        #expect(
            apply([network(2, "10.1.5.0/24")], to: &tables)?.description.contains("overlaps 10.1.0.0/16 of network n1")
                == true)
        #expect(apply([network(3, nil, isIngress: true)], to: &tables) == nil)
        #expect(apply([network(4, nil, isIngress: true)], to: &tables) != nil)
        // A removed network releases its subnet to the next network, which waits for the old one's last tasks.
        let first = try #require(tables.network(named: "n1"))
        #expect(apply([first.removal], to: &tables) == nil)
        #expect(apply([network(5, "10.1.5.0/24")], to: &tables) == nil)
        let address = IPv4Address(10, 1, 5, 9)
        #expect(apply([.create(.service(service(1, address: address)))], to: &tables) == nil)
        #expect(
            apply([.create(.service(service(2, address: address)))], to: &tables)?.description.contains("10.1.5.9")
                == true)
    }
}
