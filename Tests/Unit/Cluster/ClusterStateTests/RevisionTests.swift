import ClusterModel
import ClusterState
import Primitives
import Testing

/// The history of earlier specs in the cluster state.
@Suite struct RevisionTests {
    private let web = Service(
        id: ServiceID(value: 1), spec: ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "v1"))))

    private func revision(_ id: UInt128, _ subject: Revision.Subject, _ number: UInt64) -> Revision {
        Revision(
            id: RevisionID(value: id), subject: subject, number: number, since: .zero, services: [web.spec])
    }

    private func apply(_ changes: [Change], to tables: inout ClusterTables) throws {
        _ = try tables.apply(Transaction(changes, time: .zero), at: tables.index + 1).get()
    }

    @Test func revisionsAreOrderedByNumberAndRemovedWithTheirService() throws {
        var tables = ClusterTables()
        let own = Revision.Subject.service(web.id)
        try apply(
            [
                .create(.service(web)), .create(.revision(revision(9, own, 1))),
                .create(.revision(revision(5, own, 2))),
                .create(.revision(revision(6, .stack("shop"), 1))),
            ], to: &tables)
        #expect(tables.revisions(of: own).map(\.number) == [1, 2])
        // Updating the service does not remove its revisions.
        let stored = try #require(tables.services[web.id])
        try apply([.update(.service(stored), bySpec: true)], to: &tables)
        #expect(tables.revisions(of: own).count == 2)
        let restored = ClusterTables(objects: tables.objects, index: tables.index, format: tables.format)
        #expect(restored.revisions(of: own) == tables.revisions(of: own))

        try apply([.delete(.service(web.id), version: nil)], to: &tables)
        #expect(tables.revisions(of: own).isEmpty && tables.revisions.count == 1)
        #expect(tables.revisions(of: .stack("shop")).map(\.number) == [1])
    }
}
