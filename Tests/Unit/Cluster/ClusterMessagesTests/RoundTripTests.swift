import ClusterMessages
import ClusterModel
import NodeExchange
import Primitives
import TestSupport
import Testing

@Suite struct RoundTripTests {
    @Test(arguments: 0..<20 as Range<UInt64>) func objectsComeBackEqual(seed: UInt64) throws {
        var made = RandomObjects(seed: seed)
        for _ in 0..<100 {
            let object = made.object()
            let bytes = object.encoded()
            let decoded = try ClusterObject(encoded: bytes)
            #expect(decoded == object)
            #expect(decoded.encoded() == bytes)
        }
    }

    @Test(arguments: 0..<10 as Range<UInt64>) func transactionsComeBackEqual(seed: UInt64) throws {
        var made = RandomObjects(seed: seed)
        for _ in 0..<30 {
            let transaction = made.transaction()
            let bytes = transaction.encoded()
            let decoded = try Transaction(encoded: bytes)
            #expect(decoded == transaction)
            #expect(decoded.encoded() == bytes)
        }
    }

    @Test(arguments: 0..<10 as Range<UInt64>) func sharedTaskSpecsAreEncodedOnce(seed: UInt64) throws {
        var made = RandomObjects(seed: seed)
        // An update stops old tasks, which share a spec from the tables, and creates new ones, each with its own copy.
        let (old, new) = (Shared(made.task().spec), made.task().spec)
        var changes: [Change] = []
        for _ in 0..<50 {
            var (ending, coming) = (made.task(), made.task())
            ending.sharedSpec = old
            coming.spec = new
            changes += [.update(.task(ending), bySpec: false), .create(.task(coming))]
        }
        let transaction = Transaction(changes, time: .zero)
        let bytes = transaction.encoded()
        #expect(try Transaction(encoded: bytes) == transaction)
        let context = TransactionContext(sharesSpecs: true)
        #expect(transaction.serialized(after: [3], context: context).dropFirst() == bytes.dropFirst())
        #expect(context.specs.count == 2)
    }

    /// Older versions did not count removals, so their snapshots do not record them.
    @Test func removalsByOlderVersionsAreRecognizedByTheirFormat() throws {
        let removal = Transaction([.delete(.config(ConfigID(value: 1)), version: nil)], time: .zero)
        #expect(try Transaction(encoded: removal.encoded()) == removal)
        let old = try Transaction(encoded: removal.serialized(after: [1]))
        #expect(old.predatesRemovalCount)
        let task = Transaction([.delete(.task(TaskID(value: 1)), version: nil)], time: .zero)
        #expect(try Transaction(encoded: task.serialized(after: [1])) == task)
    }

    /// A conversion that omits a field is only detected by a value in which that field is set.
    @Test func everyFieldOfAContainerIsSetInSomeValue() {
        var made = RandomObjects(seed: 3)
        var (container, host, mount, hook) = (Set<String>(), Set<String>(), Set<String>(), Set<String>())
        for _ in 0..<200 {
            let spec = made.containerSpec()
            container.formUnion(FieldCoverage.differences(spec, ContainerSpec(image: "")))
            host.formUnion(FieldCoverage.differences(made.hostSettings(), HostSettings()))
            let usual = Mount(source: .tmpfs(sizeBytes: 0, mode: 0), target: "")
            mount.formUnion(FieldCoverage.differences(made.mount(), usual))
            hook.formUnion(FieldCoverage.differences(made.containerHook(), ContainerHook(command: [])))
        }
        #expect(container == FieldCoverage.fields(of: ContainerSpec(image: "")))
        #expect(host == FieldCoverage.fields(of: HostSettings()))
        #expect(mount == FieldCoverage.fields(of: made.mount()))
        #expect(hook == FieldCoverage.fields(of: made.containerHook()))
    }

    @Test(arguments: 0..<10 as Range<UInt64>) func assignmentsComeBackEqual(seed: UInt64) throws {
        var made = RandomObjects(seed: seed)
        for _ in 0..<30 {
            let assignments = made.assignments()
            let bytes = assignments.serialized()
            let decoded = try AssignmentMessage(serialized: bytes)
            #expect(decoded == assignments)
            #expect(decoded.serialized() == bytes)
        }
    }

    @Test func bytesDoNotDependOnTheOrderOfDictionaries() {
        var made = RandomObjects(seed: 11)
        let names = (0..<40).map { "label-\($0)" } + ["é", "z", "語"]
        let nodes: [NodeID] = (0..<40).map { _ in made.id() }
        // A different capacity gives a different iteration order.
        func dictionary<Key: Hashable>(_ keys: [Key], capacity: Int) -> [Key: Int] {
            var result = [Key: Int](minimumCapacity: capacity)
            for (value, key) in keys.enumerated() { result[key] = value }
            return result
        }
        func encoded(names: [String: Int], nodes: [NodeID: Int]) -> [UInt8] {
            let labels = names.mapValues(String.init)
            let subnet = IPv4Network("10.0.0.0/24")
            let allocation = subnet.map {
                NetworkAllocation(
                    vni: 1, subnet: $0, gateway: IPv4Address(10, 0, 0, 1), mtu: 1398,
                    nodeAddresses: nodes.mapValues { IPv4Address(value: UInt32($0)) })
            }
            let network = Network(
                id: NetworkID(value: 1), spec: NetworkSpec(name: "n", labels: labels, driverOptions: labels),
                allocation: allocation)
            return Transaction([.create(.network(network))], time: .zero).encoded()
        }
        let small = (names: dictionary(names, capacity: 0), nodes: dictionary(nodes, capacity: 0))
        let large = (names: dictionary(names, capacity: 4096), nodes: dictionary(nodes, capacity: 4096))
        #expect(small.names == large.names)
        #expect(Array(small.names.keys) != Array(large.names.keys))
        #expect(Array(small.nodes.keys) != Array(large.nodes.keys))
        #expect(
            encoded(names: small.names, nodes: small.nodes) == encoded(names: large.names, nodes: large.nodes))
    }

    /// A change of these bytes is a change of the log's format: raise the version and keep reading the old one.
    @Test func bytesOfATransactionAreFixed() throws {
        let secret = Secret(
            id: SecretID(value: 0x0102), meta: Meta(version: 3, createdAt: Timestamp(nanoseconds: 1)), name: "key",
            labels: ["b": "2", "a": ""], data: [0xff])
        let transaction = Transaction(
            [
                .create(.secret(secret)),
                .delete(.task(TaskID(value: 0x0304)), version: 0),
            ], time: Timestamp(nanoseconds: -1))
        let golden =
            "09" + "0a38" + "0a36" + "3234"  // version; change, create, secret
            + "0a10" + "00000000000000000000000000000102"
            + "120b" + "0803" + "190100000000000000"
            + "1a036b6579" + "22030a0161" + "22060a01621201322a01ff"
            + "0a18" + "1a16" + "0a12" + "2210" + "00000000000000000000000000000304" + "1000"
            + "11ffffffffffffffff"
        #expect(Hexadecimal.text(of: transaction.encoded()) == golden)
    }
}
