import DockerSchema
import Testing

@testable import StackClient

@Suite struct RequestedSpecTests {
    private func service(
        _ image: String, replicas: UInt64 = 2, version: UInt64, update: String? = nil, previous: String? = nil
    ) throws -> Docker.Service {
        func spec(_ image: String) -> String {
            """
            {"Name":"web","Mode":{"Replicated":{"Replicas":\(replicas)}},
            "TaskTemplate":{"ContainerSpec":{"Image":"\(image)"}}}
            """
        }
        let status = update.map { #","UpdateStatus":{"State":"\#($0)"}"# } ?? ""
        let former = previous.map { #","PreviousSpec":\#(spec($0))"# } ?? ""
        let json = """
            {"ID":"s","Version":{"Index":\(version)},"CreatedAt":"","UpdatedAt":"","Endpoint":{},
            "Spec":\(spec(image))\(status)\(former)}
            """
        return try DockerJSON.decode(Docker.Service.self, from: json.utf8)
    }

    @Test func `A spec change by another client is distinguished from a status change`() throws {
        let asked = RequestedSpec(try service("web:2", version: 5))
        // Only the service's status has changed.
        #expect(try asked.standing(of: service("web:2", version: 5, update: "updating")) == .requested)
        // Another client has deployed the same files.
        #expect(try asked.standing(of: service("web:2", version: 6)) == .requested)
        let image = FieldChange(field: "image", old: "web:2", new: "web:3")
        #expect(try asked.standing(of: service("web:3", version: 6, previous: "web:2")) == .replaced([image]))
        #expect(image.replacement == "image is web:3 instead of web:2")
    }

    @Test func `An automatic rollback is not mistaken for a change by another client`() throws {
        let asked = RequestedSpec(try service("web:2", version: 5))
        #expect(try asked.standing(of: service("web:1", version: 6, update: "rollback_started")) == .rolledBack)
        // A later update failed and was rolled back to this spec.
        #expect(try asked.standing(of: service("web:2", version: 7, update: "rollback_completed")) == .requested)
        // A user requested this rollback.
        let asks = try service("web:1", version: 6, update: "rollback_started", previous: "web:2")
        #expect(asked.standing(of: asks) != .rolledBack)
    }

    @Test func `Other clients may change fields that the command did not change`() throws {
        let former = try service("web:1", version: 4)
        let scaled = try service("web:1", replicas: 3, version: 5)
        let asked = RequestedSpec(scaled.Spec, version: scaled.Version, former: former.Spec)
        #expect(try asked.standing(of: service("web:2", replicas: 3, version: 6)) == .requested)
        let replicas = FieldChange(field: "deploy.replicas", old: "3", new: "4")
        #expect(try asked.standing(of: service("web:2", replicas: 4, version: 7)) == .replaced([replicas]))
    }

    /// The next change arrived before the command had read back its own.
    @Test func `A digest that the managers have added is no change`() throws {
        var asked = RequestedSpec(try service("web:2", version: 5).Spec, version: Docker.ObjectVersion(Index: 5))
        let pinned = try service("web:2@sha256:\(String(repeating: "a", count: 64))", version: 6)
        asked.note(pinned)
        #expect(asked.standing(of: pinned) == .requested)
    }
}
