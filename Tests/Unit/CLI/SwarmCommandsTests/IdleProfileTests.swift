import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
import Testing

@testable import StackClient

/// Versions before 0.5.0 stored no AppArmor profile of a service.
@Suite struct IdleProfileTests {
    private func service(_ keys: String) throws -> ServicePlan {
        let loader = ComposeLoader(stack: "app", environment: [:], folder: "/srv/app") { _ in [] }
        let text = "services: {web: {image: 'web:1', \(keys)}}"
        return try loader.load([ComposeFile(name: "compose.yml", bytes: Array(text.utf8))]).services[0]
    }

    /// The profile that a deployment writes; nil if it leaves the service as it is.
    private func written(_ keys: String, over stored: String, idle: Set<String>) throws -> String? {
        var objects = StackObjects()
        let (old, new) = (try service(stored), try service(keys))
        for network in old.networks { objects.expect("networks", network.network) }
        let spec = try objects.wanted(old, resolution: .never).spec
        objects.services = [Docker.Service(ClusterModel.Service(id: ServiceID(value: 1), spec: spec))]
        objects.idleProfiles = idle
        guard case .update(_, let desired) = try objects.step(for: new, .init(resolution: .never, prunes: false)) else {
            return nil
        }
        return desired.task.container.host.appArmorProfile
    }

    @Test func aProfileWithoutEffectIsStoredOnlyWithAnotherChange() throws {
        let (plain, unconfined) = ("user: a", "user: a, security_opt: [apparmor=unconfined]")
        #expect(try written(unconfined, over: plain, idle: ["unconfined"]) == nil)
        #expect(try written(unconfined, over: unconfined, idle: ["unconfined"]) == nil)
        #expect(try written(unconfined, over: plain, idle: []) == "unconfined")
        #expect(try written(unconfined, over: "user: b", idle: ["unconfined"]) == "unconfined")
        let named = "user: a, security_opt: [apparmor=mine]"
        #expect(try written(unconfined, over: named, idle: ["unconfined"]) == "unconfined")
    }
}
