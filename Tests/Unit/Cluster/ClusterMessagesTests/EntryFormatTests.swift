import ClusterMessages
import ClusterModel
import Primitives
import Testing

/// The last release must read every entry of its format whole, and reject all others.
@Suite struct EntryFormatTests {
    private static let spec: TaskSpec = TaskSpec(container: ContainerSpec(image: "v1"))

    @Test(arguments: [StateFormat.lastRelease, StateFormat.current])
    func anEntryHasTheFormatOfTheState(format: UInt8) {
        #expect(Transaction(time: .zero).encoded(for: format).first == format)
    }

    @Test func theEntryThatRaisesTheFormatHasTheNewOne() throws {
        var transaction = Transaction(time: .zero)
        transaction.raisesFormatTo = StateFormat.current
        let bytes = transaction.encoded(for: StateFormat.lastRelease)
        #expect(bytes.first == StateFormat.current)
        #expect(try Transaction(encoded: bytes) == transaction)
    }

    @Test(arguments: [false, true]) func aNewFieldNeedsTheCurrentFormat(isSet: Bool) {
        var service = Service(id: ServiceID(value: 1), spec: ServiceSpec(name: "web", task: Self.spec))
        service.isSpread = isSet
        var status = TaskStatus(state: .running, container: ContainerStatus(containerID: "c"))
        status.container?.writtenBinds = isSet ? ["/data"] : []
        var description = NodeDescription(hostname: "n1", resources: Resources())
        description.oldCopies = isSet ? [NodeVolume(name: "data", usedAt: .zero)] : []
        let changes: [Change] = [
            .create(.service(service)), .observeTask(TaskID(value: 1), status),
            .observeNode(NodeID(value: 1), NodeStatus(), description),
        ]
        for change in changes {
            let bytes = Transaction([change], time: .zero).encoded(for: StateFormat.lastRelease)
            #expect(bytes.first == (isSet ? StateFormat.current : StateFormat.lastRelease))
        }
    }

    @Test func registryLoginsAreStoredAndPrintNoPassword() throws {
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        cluster.keep(
            RegistryLogin(registry: "registry:5000", auth: RegistryAuth(username: "ann", password: "open-sesame")))
        let transaction = Transaction([.create(.cluster(cluster))], time: .zero)
        #expect(try Transaction(encoded: transaction.encoded()) == transaction)
        #expect("\(cluster)".contains("ann") && !"\(cluster)".contains("open-sesame"))
    }
}
