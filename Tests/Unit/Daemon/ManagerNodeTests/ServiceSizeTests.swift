import ClusterMessages
import ClusterModel
import ClusterState
import Orchestration
import Primitives
import Testing

/// Any service that can be created can be updated, although an update stores both the old and new spec, in the service
/// and in its revisions.
@Suite struct ServiceSizeTests {
    /// - Parameter character: a different character gives a different spec of the same size.
    private func spec(labels: Int, environment: Int, _ character: Character) -> ServiceSpec {
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "web:1")))
        spec.labels = Dictionary(
            uniqueKeysWithValues: (0..<labels).map { ("label-\($0)", String(repeating: character, count: 1_000)) })
        spec.task.container.environment = (0..<environment).map {
            "KEY\($0)=" + String(repeating: character, count: 1_000)
        }
        return spec
    }

    private func refusal(_ spec: ServiceSpec) -> String? {
        do throws(Failure) { try ServiceValidation.validateAlone(spec) } catch { return error.message }
        return nil
    }

    @Test(arguments: [(382, 0), (130, 250)]) func theLargestServiceCanBeUpdated(labels: Int, environment: Int) throws {
        let former = spec(labels: labels, environment: environment, "a")
        try ServiceValidation.validateAlone(former)
        #expect(
            refusal(spec(labels: labels + 10, environment: environment, "a"))?.contains("the limit is 389120") == true)
        let service = Service(id: ServiceID(value: 1), spec: former, taskVersion: 1)
        var tables = ClusterTables()
        _ = try tables.apply(Transaction([.create(.service(service))], time: .zero), at: 1).get()
        let stored = try #require(tables.services[service.id])
        let updated = ServiceUpdates.updated(
            stored, to: spec(labels: labels, environment: environment, "b"), now: Timestamp(nanoseconds: 5))
        var random = SeededRandom(seed: 1)
        let revisions = RevisionHistory.changes(from: stored, to: updated, in: tables, now: Timestamp(nanoseconds: 5)) {
            RevisionID(using: &random)
        }
        #expect(revisions.count == 2)
        let update = Transaction([.update(.service(updated), bySpec: true)] + revisions, time: .zero)
        let bytes = update.encoded().count
        #expect(bytes <= StateLimits.transactionBytes && bytes > StateLimits.transactionBytes * 9 / 10, "\(bytes)")
    }
}
