import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
import Testing

@testable import StackClient

/// The defaults that a running service gets, and when.
@Suite struct DueDefaultsTests {
    private static let without: String = ", x-swarm-defaults: false"

    private func service(_ keys: String, others: String = "") throws -> ServicePlan {
        let loader = ComposeLoader(stack: "app", environment: [:], folder: "/srv/app") { _ in [] }
        let networks = "networks: {a: {internal: true}, b: {internal: true}}"
        let text = "{services: {web: {image: 'web:1', \(keys)}, \(others)}, \(networks)}"
        return try loader.load([ComposeFile(name: "compose.yml", bytes: Array(text.utf8))]).services[0]
    }

    /// The spec that a deployment writes; nil if it leaves the service as it is.
    private func written(_ new: ServicePlan, over old: ServicePlan) throws -> ServiceSpec? {
        var objects = StackObjects()
        for name in ["app_default", "app_a", "app_b"] { objects.expect("networks", name) }
        let spec = try objects.wanted(old, resolution: .never).spec
        objects.services = [Docker.Service(ClusterModel.Service(id: ServiceID(value: 1), spec: spec))]
        guard case .update(_, let desired) = try objects.step(for: new, .init(resolution: .never, prunes: false)) else {
            return nil
        }
        return desired
    }

    @Test(arguments: [
        "x-http: a.test, deploy: {replicas: 2}", "x-schedule: '@daily'", "networks: [a], ports: ['80:80']",
        "userns_mode: auto", "security_opt: [apparmor=mine]",
    ])
    func unchangedFilesChangeNothing(keys: String) throws {
        #expect(try service(keys).spec != service(keys + Self.without).spec)
        #expect(try written(service(keys), over: service(keys + Self.without)) == nil)
        #expect(try written(service(keys), over: service(keys)) == nil)
    }

    @Test func aChangeBringsTheDefaultsThatReplaceNoMoreTasks() throws {
        let old = try service("x-http: a.test" + Self.without)
        let scaled = try #require(try written(service("x-http: a.test, deploy: {replicas: 2}"), over: old))
        #expect(scaled.update.order == .startFirst && scaled.task.container.labels[FirstAnswer.label] == nil)
        let replaced = try #require(try written(service("x-http: a.test, user: a"), over: old))
        #expect(replaced.update.order == .startFirst && replaced.task.container.labels[FirstAnswer.label] != nil)
    }

    @Test(arguments: ["runtime: nvidia", "devices: [nvidia.com/gpu=all]", "runtime: nvidia" + without])
    func devicesThatWereIgnoredWaitForNewTasks(keys: String) throws {
        var old = try service(keys)
        old.spec.task.container.host.deviceRequests = []
        func deferred(_ keys: String) throws -> ServicePlan {
            var new = try service(keys)
            #expect(new.hasOnceIgnoredDevices)
            new.deferDevices()
            return new
        }
        #expect(try written(deferred(keys), over: old) == nil)
        let scaled = try written(deferred(keys + ", deploy: {replicas: 2}"), over: old)
        #expect(scaled?.task.container.host.deviceRequests.count == 0)
        #expect(try written(deferred(keys + ", user: a"), over: old)?.task.container.host.deviceRequests.count == 1)
    }

    @Test func aValueThatIsNoLongerStatedGivesWayAtOnce() throws {
        let old = try service("x-schedule: '@daily', restart: 'on-failure:7'")
        #expect(try written(service("x-schedule: '@daily'"), over: old)?.task.restart.maxAttempts == 2)
    }

    @Test(arguments: [
        ("networks: [a], user: a", false), ("networks: [a, b]", true), ("networks: [a], ports: ['80:80']", true),
    ])
    func internalNetworksCloseWhenTheNetworksChange(keys: String, isClosed: Bool) throws {
        let spec = try #require(try written(service(keys), over: service("networks: [a]" + Self.without)))
        #expect((spec.task.container.egress != nil) == isClosed)
    }

    @Test func aFirstPortAloneClosesInternalNetworks() throws {
        let old = try service("networks: [a]" + Self.without)
        let spec = try #require(try written(service("networks: [a], ports: ['80:80']"), over: old))
        #expect(spec.task.container.egress == EgressRule(.nothing))
    }

    /// The service in the export of a running one, after an edit that adds a key.
    private func exported(_ running: ServicePlan, adding key: String = "") throws -> ServicePlan {
        let (text, fault, _) = StackWriter.text(of: "app", services: ["web": running.spec], networks: [])
        try #require(fault == nil && text.contains("\n    image:"))
        let edited: String = text.replacing("\n    image:", with: "\n    \(key)\n    image:")
        let file = ComposeFile(name: "compose.yml", bytes: Array(edited.utf8))
        return try ComposeLoader.load(standalone: file, stack: "app").services[0]
    }

    @Test func anExportGetsMissingDefaultsWithItsFirstEdit() throws {
        let old = try service("ports: ['80:80']" + Self.without)
        #expect(try written(exported(old), over: old) == nil)
        #expect(try written(exported(old, adding: "user: a"), over: old)?.update.order == .startFirst)
    }

    @Test func anExportDoesNotStateTheDefaultOrder() throws {
        let old = try service("ports: ['80:80']")
        #expect(try written(exported(old), over: old) == nil)
        let spec = try exported(old, adding: "volumes: ['/srv/db:/db']").spec
        #expect(spec.update.order == .stopFirst && spec.rollback.order == .stopFirst)
    }

    @Test func anExportKeepsWhatWasDeclined() throws {
        let stopping = try service("ports: ['80:80'], deploy: {update_config: {order: stop-first}}")
        #expect(try exported(stopping).spec.update.order == .stopFirst)
        let staying = try service("x-rebalance: false, deploy: {replicas: 2}")
        #expect(try exported(staying).spec.labels[Rebalance.label] == nil)
    }

    @Test func aRunningServiceKeepsWhatAnExitWithZeroMeans() throws {
        let server = "zoo: {image: a, restart: always}"
        let worker = try written(service("user: b", others: server), over: service("user: a"))
        #expect(worker?.task.restart.condition == .any)
        let seed = try written(service("user: b"), over: service("user: a", others: server))
        #expect(seed?.task.restart.condition == .onFailure)
    }

    @Test func onlyANewSandboxIsBinding() throws {
        let keys = "userns_mode: auto, security_opt: [apparmor=mine]"
        for (old, isBinding) in [(keys + Self.without, false), ("init: true", true)] {
            let container = try #require(try written(service(keys + ", user: a"), over: service(old))).task.container
            #expect((container.userNamespace == .required) == isBinding)
            #expect((container.labels[HostSettings.appArmorRequiredLabel] != nil) == isBinding)
        }
    }
}
