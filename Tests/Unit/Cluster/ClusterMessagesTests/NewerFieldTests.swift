import ClusterMessages
import ClusterModel
import Primitives
import Testing

/// Older versions would silently drop these fields, so the fields are written in a format that those versions reject.
@Suite struct NewerFieldTests {
    @Test func autoscalingIsInANewerFormat() throws {
        let spec = ServiceSpec(
            name: "web", labels: [AutoscaleRule.Label.maximum.name: "3"],
            task: TaskSpec(container: ContainerSpec(image: "v1")))
        var service = Service(id: ServiceID(value: 1), spec: spec)
        #expect(Transaction([.create(.service(service))], time: .zero).encoded().first == 1)
        service.autoscale = AutoscaleStatus(asked: 1, changedAt: .zero, message: "")
        let transaction = Transaction([.create(.service(service))], time: .zero)
        #expect(transaction.encoded().first == 3)
        #expect(try Transaction(encoded: transaction.encoded()) == transaction)
    }

    @Test func registryLoginsAreInANewerFormatAndPrintNoPassword() throws {
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        #expect(Transaction([.create(.cluster(cluster))], time: .zero).encoded().first == 1)
        cluster.keep(
            RegistryLogin(registry: "registry:5000", auth: RegistryAuth(username: "ann", password: "open-sesame")))
        let transaction = Transaction([.create(.cluster(cluster))], time: .zero)
        #expect(transaction.encoded().first == 3)
        #expect(try Transaction(encoded: transaction.encoded()) == transaction)
        #expect("\(cluster)".contains("ann") && !"\(cluster)".contains("open-sesame"))
    }

    @Test func imagesOfTheClusterAreInANewerFormat() throws {
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        cluster.images = [
            ClusterImage(repository: "web", tag: "1", digest: "sha256:1", platform: Platform(architecture: "arm64"))
        ]
        let transaction = Transaction([.create(.cluster(cluster))], time: .zero)
        #expect(transaction.encoded().first == 3)
        #expect(try Transaction(encoded: transaction.encoded()) == transaction)
    }

    /// Also covers transactions that contain tasks.
    @Test(arguments: [false, true]) func theCheckForConflictsIsInANewerFormat(hasTask: Bool) throws {
        let task = TaskSpec(container: ContainerSpec(image: "v1"))
        let spec = ServiceSpec(name: "web", task: task, ports: [PortConfig(targetPort: 80)])
        var changes: [Change] = [.create(.service(Service(id: ServiceID(value: 1), spec: spec)))]
        if hasTask {
            let id = TaskID(value: 1)
            let new = ClusterTask(
                id: id, serviceID: ServiceID(value: 1), slot: 1, name: "t", serviceName: "web", serviceVersion: 0,
                spec: task)
            changes.append(.create(.task(new)))
        }
        var transaction = Transaction(changes, time: .zero)
        #expect(transaction.mayConflict && transaction.encoded().first == 1)
        transaction.refusesConflicts = true
        for format in [1, 3, 4] as [UInt8] {
            let bytes = transaction.encoded(for: format)
            #expect(bytes.first == 4)
            #expect(try Transaction(encoded: bytes) == transaction)
        }
    }

    @Test func slotsThatAreNamedAfterNodesAreInANewerFormat() throws {
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "v1")), mode: .global)
        spec.task.namesSlotsAfterNodes = true
        let transaction = Transaction([.create(.service(Service(id: ServiceID(value: 1), spec: spec)))], time: .zero)
        #expect(transaction.encoded().first == 4)
        #expect(try Transaction(encoded: transaction.encoded()) == transaction)
    }

    /// Otherwise any worker could put an entry into the log that older managers refuse.
    @Test func anAgentsReportNeverRaisesTheFormat() {
        let status = TaskStatus(state: .running, container: ContainerStatus(containerID: "c", isReady: true))
        let report = Change.observeTask(TaskID(value: 1), status)
        let removal = Change.delete(.task(TaskID(value: 2)), version: nil)
        for changes in [[report], [report, removal]] {
            let transaction = Transaction(changes, time: .zero)
            #expect(transaction.features.isEmpty)
            #expect(transaction.encoded().first == 1)
        }
        let task = ClusterTask(
            id: TaskID(value: 1), serviceID: ServiceID(value: 1), slot: 1, name: "t", serviceName: "web",
            serviceVersion: 0, spec: TaskSpec(container: ContainerSpec(image: "v1")), status: status)
        #expect(Transaction([.create(.task(task))], time: .zero).features == [StoredFeature.readiness])
    }
}
