import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ClusterAPI

@Suite struct ReplacedPayloadTests {
    /// Secrets with higher numbers are newer.
    private func secret(_ number: Int, stem: String = "shop_key", isDeployed: Bool = true) -> Secret {
        var secret = Secret(id: SecretID(value: UInt128(number)), name: "\(stem)-0000000\(number)", data: [1])
        secret.meta.createdAt = Timestamp(nanoseconds: Int64(number))
        secret.labels[ClusterTask.stackLabel] = "shop"
        if isDeployed { secret.labels["swarm.stack.content"] = "0000000\(number)" }
        return secret
    }

    private func spec(using secret: Secret) -> ServiceSpec {
        var container = ContainerSpec(image: "web")
        container.secrets = [FileReference(id: secret.id, name: secret.name, target: "key")]
        return ServiceSpec(name: "shop_web", task: TaskSpec(container: container))
    }

    @Test func onlyAReplacedVersionThatNoRevisionHasGoes() {
        let (replaced, byHand, other) = (secret(1), secret(2, isDeployed: false), secret(3, stem: "shop_other"))
        let (remembered, running, coming) = (secret(4), secret(5), secret(6))
        var objects = [replaced, byHand, other, remembered, running, coming].map(ClusterObject.secret)
        #expect(ClusterTables(objects: objects, index: 1).removalsOfReplacedPayloads.isEmpty)
        let revision = Revision(
            id: RevisionID(value: 1), subject: .stack("shop"), number: 1, since: .zero,
            services: [spec(using: remembered)])
        objects += [.revision(revision), .service(Service(id: ServiceID(value: 1), spec: spec(using: running)))]
        let removal = Change.delete(.secret(replaced.id), version: replaced.meta.version)
        #expect(ClusterTables(objects: objects, index: 1).removalsOfReplacedPayloads == [removal])
    }
}
