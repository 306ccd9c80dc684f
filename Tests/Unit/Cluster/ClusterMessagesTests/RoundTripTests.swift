import ClusterMessages
import ClusterModel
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

    /// Once the state holds data that older versions cannot read, the longer encoding is no longer needed.
    @Test(arguments: 0..<10 as Range<UInt64>) func sharedTaskSpecsAreEncodedOnce(seed: UInt64) throws {
        var made = RandomObjects(seed: seed)
        for _ in 0..<30 {
            let transaction = made.transaction()
            #expect(try Transaction(encoded: transaction.encoded(for: 3)) == transaction)
        }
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
        let bytes = transaction.encoded(for: 3)
        // Features in the specs may require a later format.
        #expect(try #require(bytes.first) >= 3)
        #expect(try Transaction(encoded: bytes) == transaction)
        let context = TransactionContext(sharesSpecs: true)
        #expect(transaction.serialized(after: [3], context: context).dropFirst() == bytes.dropFirst())
        #expect(context.specs.count == 2)
    }

    /// Older versions did not count removals, so their snapshots do not record them.
    @Test func removalsByOlderVersionsAreRecognizedByTheirFormat() throws {
        let removal = Transaction([.delete(.config(ConfigID(value: 1)), version: nil)], time: .zero)
        #expect(removal.encoded().first == 2)
        #expect(try Transaction(encoded: removal.encoded()) == removal)
        let old = try Transaction(encoded: removal.serialized(after: [1]))
        #expect(old.predatesRemovalCount && old.encoded().first == 1)
        let task = Transaction([.delete(.task(TaskID(value: 1)), version: nil)], time: .zero)
        #expect(task.encoded().first == 1)
        #expect(try Transaction(encoded: task.encoded()) == task)
    }

    @Test func aRetriedTransactionUsesFormat2() throws {
        var made = RandomObjects(seed: 1)
        var config = made.config()
        config.isTemplate = false
        var transaction = Transaction([.create(.config(config))], time: .zero)
        #expect(transaction.encoded().first == 1)
        transaction.earlierAttempt = 0
        #expect(transaction.encoded().first == 2)
        #expect(try Transaction(encoded: transaction.encoded()) == transaction)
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

    /// Older versions read formats up to 2, and would drop the field.
    @Test func newerFieldsUseAFormatThatOlderVersionsReject() throws {
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "v1")))
        func transaction() -> Transaction {
            Transaction([.create(.service(Service(id: ServiceID(value: 1), spec: spec)))], time: .zero)
        }
        func setVolume(_ definition: VolumeDefinition) {
            spec.task.container.mounts = [
                Mount(source: .volume(name: "v", copiesImageContent: true, definition: definition), target: "/v")
            ]
        }
        setVolume(VolumeDefinition(driver: "local"))
        #expect(transaction().encoded().first == 1)
        let plain = spec
        spec.task.limits.swapBytes = 0
        #expect(transaction().encoded().first == 3)
        #expect(try Transaction(encoded: transaction().encoded()) == transaction())
        for definition in [
            VolumeDefinition(driver: "nas"), VolumeDefinition(options: ["a": "b"]),
            VolumeDefinition(labels: ["a": "b"]),
        ] {
            spec = plain
            setVolume(definition)
            #expect(transaction().encoded().first == 3)
            #expect(try Transaction(encoded: transaction().encoded()) == transaction())
        }
        for constraint in ["node.labels.a in (b)", "node.labels.a notexists"] {
            spec = plain
            spec.task.placement.constraints = [try Constraint(parsing: constraint)]
            #expect(transaction().encoded().first == 3)
        }
        spec = plain
        spec.task.placement.constraints = [try Constraint(parsing: "node.labels.a!=b")]
        #expect(transaction().encoded().first == 1)
        spec.task.placement.platforms = [Platform(os: "linux")]
        #expect(transaction().encoded().first == 3)
        spec = plain
        spec.task.reservations.generic = [GenericResource(kind: "gpu", amount: .count(1))]
        #expect(transaction().encoded().first == 3)
        let described = NodeDescription(hostname: "n1", resources: spec.task.reservations)
        let told = Transaction([.observeNode(NodeID(value: 1), NodeStatus(), described)], time: .zero)
        #expect(told.encoded().first == 3)
        let changes: [(inout ContainerSpec) -> Void] = [
            { $0.host.isPrivileged = true }, { $0.host.maskedPaths = [] }, { $0.host.swappiness = 0 },
            { $0.startHooks = [ContainerHook(command: ["a"])] }, { $0.stopHooks = [ContainerHook(command: ["a"])] },
            { $0.readiness = Readiness(.tcp(80)) }, { $0.mounts[0].subpath = "a" },
            { $0.mounts.append(Mount(source: .image("a"), target: "/a")) },
        ]
        for change in changes {
            spec = plain
            change(&spec.task.container)
            #expect(transaction().encoded().first == 3)
            #expect(try Transaction(encoded: transaction().encoded()) == transaction())
        }
        var node = Node(id: NodeID(value: 1), spec: NodeSpec(role: .worker))
        #expect(Transaction([.create(.node(node))], time: .zero).encoded().first == 1)
        node.attachments = [ContainerAttachment(container: TaskID(value: 1), network: NetworkID(value: 1), names: [])]
        #expect(Transaction([.create(.node(node))], time: .zero).encoded().first == 3)
        var service = Service(id: ServiceID(value: 1), spec: plain)
        #expect(Transaction([.create(.service(service))], time: .zero).encoded().first == 1)
        service.virtualIPs = [VirtualIP(network: NetworkID(value: 1), address: IPv4Address(10, 0, 1, 2))]
        #expect(Transaction([.create(.service(service))], time: .zero).encoded().first == 3)
        service.virtualIPs.append(VirtualIP(network: NetworkID(value: 1), address: IPv4Address(10, 0, 1, 3)))
        #expect(Transaction([.create(.service(service))], time: .zero).encoded().first == 4)
        service.virtualIPs = []
        service.rebalance = Rebalance(startedAt: .zero, message: "")
        #expect(Transaction([.create(.service(service))], time: .zero).encoded().first == 3)
        let revision = Revision(
            id: RevisionID(value: 1), subject: .stack("shop"), number: 1, since: .zero, services: [])
        #expect(Transaction([.create(.revision(revision))], time: .zero).encoded().first == 3)
        #expect(Transaction([.delete(.revision(revision.id), version: nil)], time: .zero).encoded().first == 3)
        var config = Config(id: ConfigID(value: 1), name: "c", data: [1])
        #expect(Transaction([.create(.config(config))], time: .zero).encoded().first == 1)
        config.isTemplate = true
        #expect(Transaction([.create(.config(config))], time: .zero).encoded().first == 3)
        spec = plain
        spec.mode = .globalJob
        #expect(transaction().encoded().first == 3)
    }

    @Test func aNodesPortIsInAFormatThatOlderProgramsRefuse() throws {
        var description = NodeDescription(hostname: "n1", resources: Resources(), engineLabels: ["zone": "eu"])
        func transaction() -> Transaction {
            Transaction([.observeNode(NodeID(value: 1), NodeStatus(), description)], time: .zero)
        }
        #expect(transaction().encoded().first == 1)
        description.agentPort = 2378
        #expect(transaction().encoded().first == 3)
        #expect(try Transaction(encoded: transaction().encoded()) == transaction())
    }

    @Test func everyStoredFeatureIsReadableByThisVersion() {
        for feature in StoredFeature.allCases {
            #expect(feature.since <= .current && feature.format <= MessageLimits.transactionFormatVersion)
            // A node that reads one format reads all below it.
            for other in StoredFeature.allCases where other.since < feature.since {
                #expect(other.format < feature.format)
            }
        }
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
            "01" + "0a38" + "0a36" + "3234"  // version; change, create, secret
            + "0a10" + "00000000000000000000000000000102"
            + "120b" + "0803" + "190100000000000000"
            + "1a036b6579" + "22030a0161" + "22060a01621201322a01ff"
            + "0a18" + "1a16" + "0a12" + "2210" + "00000000000000000000000000000304" + "1000"
            + "11ffffffffffffffff"
        #expect(Hexadecimal.text(of: transaction.encoded()) == golden)
    }
}
