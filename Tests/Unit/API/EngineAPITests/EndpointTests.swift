import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EngineFakes
import EnginePorts
import Foundation
import NIOHTTP1
import Primitives
import Testing

@Suite struct EndpointTests {
    @Test func logsAreFramed() async throws {
        try await FakeEngine.serve(lines: [.stdout: "out\n", .stderr: "problem\n"]) { engine in
            let client = TestClient(engine: engine)
            _ = try await client.send("POST", "/services/create", serviceSpec("web"))
            let answer = try await client.get("/services/web/logs?stdout=1&stderr=1")
            #expect(answer.headers.first(name: "Content-Type") == "application/vnd.docker.multiplexed-stream")
            #expect(
                answer.bytes == [1, 0, 0, 0, 0, 0, 0, 4] + Array("out\n".utf8) + [2, 0, 0, 0, 0, 0, 0, 8]
                    + Array("problem\n".utf8))
            #expect(try await client.get("/services/web/logs").status == 400)
            #expect(try await client.get("/services/web/logs?stdout=1&tail=x").status == 400)
        }
    }

    @Test func tailAppliesToEachTaskAndNewestToAllTogether() async throws {
        try await FakeEngine.serve(lines: [.stdout: "first\n", .stderr: "last\n"]) { engine in
            let client = TestClient(engine: engine)
            _ = try await client.send("POST", "/services/create", serviceSpec("web", replicas: 3))
            func lines(_ query: String) async throws -> Int {
                try await client.get("/services/web/logs?stdout=1&stderr=1&" + query).bytes.count { $0 == 10 }
            }
            #expect(try await lines("tail=1") == 3)
            #expect(try await lines("tail=all") == 6)
            // An extension that Docker's clients do not know.
            #expect(try await lines("newest=2") == 2)
            #expect(try await client.get("/services/web/logs?stdout=1&newest=x").status == 400)
        }
    }

    @Test func logsCarryTimesAndDetails() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            _ = try await client.send("POST", "/services/create", serviceSpec("web"))
            let answer = try await client.get("/services/web/logs?stdout=1&timestamps=1&details=1")
            let task = try #require(try await engine.cluster.tables().tasks.sorted.first)
            let line = String(decoding: answer.bytes.dropFirst(8), as: UTF8.self)
            #expect(
                line == "2026-09-21T14:13:20.000000000Z com.docker.swarm.node.id=\(NodeID(value: 77)),"
                    + "com.docker.swarm.service.id=\(task.serviceID),com.docker.swarm.task.id=\(task.id) hello\n")
        }
    }

    @Test func aFollowedLogEndsWhenItsReaderGoesAway() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            _ = try await client.send("POST", "/services/create", serviceSpec("web"))
            let piece = try await client.firstPiece(of: "/services/web/logs?stdout=1&follow=1")
            #expect(String(decoding: piece.dropFirst(8), as: UTF8.self) == "hello\n")
            #expect(await eventually { engine.cluster.endedLogs == 1 })
        }
    }

    @Test func updatesKeepTheEndpointMode() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let network = Network(id: NetworkID(value: 9), spec: NetworkSpec(name: "shop"))
            try await engine.cluster.apply([.create(.network(network))])
            var spec = serviceSpec("web")
            spec.TaskTemplate?.Networks = [Docker.NetworkAttachmentConfig(Target: "shop")]
            spec.EndpointSpec = Docker.EndpointSpec(Mode: "dnsrr")
            let created = try await client.send("POST", "/services/create", spec).decoded(Docker.Created.self)
            #expect(created.Warnings == nil)
            // No mode means vip on creation, but an update without a mode keeps the current one.
            spec.EndpointSpec = nil
            let service = try #require(try await engine.cluster.tables().services.sorted.first)
            let path = "/services/web/update?version=\(service.meta.specVersion)"
            #expect(try await client.send("POST", path, spec).status == 200)
            #expect(try await engine.cluster.tables().services[service.id]?.spec.endpointMode == .dnsrr)
            spec.Name = "steady"
            spec.EndpointSpec = Docker.EndpointSpec(Mode: "stable")
            let ready = try await client.send("POST", "/services/create", spec).decoded(Docker.Created.self)
            #expect(ready.Warnings == nil)
            spec.EndpointSpec = nil
            let steady = try #require(try await engine.cluster.tables().service(named: "steady"))
            let update = "/services/steady/update?version=\(steady.meta.specVersion)"
            #expect(try await client.send("POST", update, spec).status == 200)
            #expect(try await engine.cluster.tables().services[steady.id]?.spec.hasStableNames == true)
            spec.Name = "other"
            #expect(try await client.send("POST", "/services/create", spec).status == 201)
            #expect(try await engine.cluster.tables().service(named: "other")?.spec.endpointMode == .vip)
        }
    }

    @Test func aTerminalsLogIsRaw() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            var spec = serviceSpec("web")
            spec.TaskTemplate?.ContainerSpec?.TTY = true
            _ = try await client.send("POST", "/services/create", spec)
            let answer = try await client.get("/services/web/logs?stdout=1")
            #expect(answer.headers.first(name: "Content-Type") == "application/vnd.docker.raw-stream")
            #expect(answer.text == "hello\n")
        }
    }

    @Test func aPullReportsProgressAndItsError() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let auth = DockerJSON.base64(Array(#"{"username":"u","password":"p"}"#.utf8))
            let answer = try await client.send(
                "POST", "/images/create?fromImage=web&tag=2", headers: ["X-Registry-Auth": auth])
            let lines = answer.text.split(separator: "\r\n")
            #expect(lines.first == #"{"status":"Pulling web:2"}"#)
            #expect(
                lines.dropFirst().first
                    == #"{"id":"abcdef012345","progressDetail":{"current":10,"total":100},"status":"Downloading"}"#)
            #expect(await engine.images.credentials == APICredentials(username: "u", password: "p"))
            let broken = try await client.send("POST", "/images/create?fromImage=broken&tag=1")
            #expect(broken.status == 200)
            #expect(broken.text.split(separator: "\r\n").last?.contains(#""error":"the registry closed"#) == true)
        }
    }

    @Test func pullingAMissingOrPrivateImageReturns404() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let missing = try await client.send("POST", "/images/create?fromImage=missing&tag=1")
            #expect(missing.status == 404 && missing.message == "manifest for missing:1 not found")
            // On a 401, Docker's client would prompt for a password.
            #expect(try await client.send("POST", "/images/create?fromImage=private&tag=1").status == 404)
        }
    }

    @Test func anUploadIsImportedWhole() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let tar = (0..<(3 << 20)).map { UInt8(truncatingIfNeeded: $0) }
            let answer = try await client.send(
                "POST", "/images/create?fromSrc=-&repo=local/base&tag=1", raw: tar)
            #expect(answer.status == 200, "\(answer.text)")
            #expect(await engine.images.uploaded == tar)
            #expect(try await client.get("/images/local/base:1/json").status == 200)
            #expect(try await client.send("POST", "/images/local/base:1/tag?repo=x/y&tag=2").status == 201)
            #expect(try await client.send("DELETE", "/images/x/y:2").status == 200)
            #expect(try await client.get("/images/x/y:2/json").status == 404)
        }
    }

    @Test func aDigestIsResolved() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let found: Docker.Distribution = try await client.get("/distribution/reg:5000/team/web:1/json").decoded()
            #expect(found.Descriptor.digest.hasPrefix("sha256:dddd"))
            #expect(found.Descriptor.mediaType.hasSuffix("index.v1+json") && found.Descriptor.size == 1_234)
            #expect(
                found.Platforms == [
                    Docker.DistributionPlatform(architecture: "amd64", os: "linux"),
                    Docker.DistributionPlatform(architecture: "arm", os: "linux", variant: "v7"),
                ])
            #expect(try await client.get("/distribution/lost/json").status == 404)
        }
    }

    @Test func aSecretInUseCannotBeRemoved() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let secret = Docker.PayloadSpec(Name: "key", Data: DockerJSON.base64([1, 2, 3]))
            let created: Docker.Created = try await client.send("POST", "/secrets/create", secret).decoded()
            #expect(try await client.send("POST", "/secrets/create", secret).status == 409)
            var spec = serviceSpec("web")
            spec.TaskTemplate?.ContainerSpec?.Secrets = [Docker.SecretReference(SecretName: "key")]
            #expect(try await client.send("POST", "/services/create", spec).status == 201)
            let refused = try await client.send("DELETE", "/secrets/key")
            #expect(refused.status == 400)
            #expect(refused.message == "secret 'key' is in use by the following service: web")
            #expect(try await client.send("DELETE", "/services/web").status == 200)
            #expect(try await client.send("DELETE", "/secrets/\(created.ID)").status == 204)
        }
    }

    @Test func onlyLabelsOfASecretChange() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let spec = Docker.PayloadSpec(Name: "key", Data: DockerJSON.base64([1]))
            _ = try await client.send("POST", "/secrets/create", spec)
            let secret: Docker.Payload = try await client.get("/secrets/key").decoded()
            let path = "/secrets/key/update?version=\(secret.Version.Index)"
            let other = Docker.PayloadSpec(Name: "key", Data: DockerJSON.base64([2]))
            #expect(try await client.send("POST", path, other).status == 400)
            let labels = Docker.PayloadSpec(Name: "key", Labels: ["a": "b"])
            #expect(try await client.send("POST", path, labels).status == 200)
            #expect(try await client.get("/secrets/key").decoded(Docker.Payload.self).Spec.Labels == ["a": "b"])
            let large = Docker.PayloadSpec(Name: "big", Data: DockerJSON.base64(Array(repeating: 1, count: 501 << 10)))
            #expect(try await client.send("POST", "/secrets/create", large).status == 400)
        }
    }

    @Test func networksDoNotOverlap() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func create(_ name: String, _ subnet: String) async throws -> Int {
                var request = Docker.NetworkCreate(Name: name)
                request.Driver = "overlay"
                request.IPAM = Docker.IPAM(Config: [Docker.IPAMConfig(Subnet: subnet)])
                return try await client.send("POST", "/networks/create", request).status
            }
            #expect(try await create("a", "10.9.0.0/24") == 201)
            #expect(try await create("a", "10.8.0.0/24") == 409)
            #expect(try await create("b", "10.9.0.128/25") == 400)
            #expect(try await create("c", "10.9.0.0") == 400)
            let removed = try await client.send("DELETE", "/networks/a")
            #expect(removed.status == 204)
            // The network disappears from the API at once, even while its tasks are still stopping.
            #expect(try await client.get("/networks/a").status == 404)
            #expect(try await client.get("/networks").decoded([Docker.Network].self).allSatisfy { $0.Name != "a" })
            #expect(try await client.send("DELETE", "/networks/a").status == 404)
            #expect(try await create("a", "10.9.0.0/24") == 201)
        }
    }

    @Test func theLastManagerCannotBeDemotedOrRemoved() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let node: Docker.Node = try await client.get("/nodes/n1").decoded()
            let path = "/nodes/n1/update?version=\(node.Version.Index)"
            let demotion = try await client.send(
                "POST", path, Docker.NodeSpec(Role: "worker", Availability: "active"))
            #expect(demotion.status == 400)
            #expect(demotion.message == "attempting to demote the last manager of the swarm")
            #expect(try await client.send("DELETE", "/nodes/n1?force=true").status == 400)
            let drain = Docker.NodeSpec(Labels: ["a": "b"], Role: "manager", Availability: "drain")
            #expect(try await client.send("POST", path, drain).status == 200)
            #expect(try await client.get("/nodes/n1").decoded(Docker.Node.self).Spec.Availability == "drain")
        }
    }

    @Test func aSwarmIsInitializedRotatesATokenAndIsLeft() async throws {
        try await FakeEngine.serve(member: SwarmMembership(state: .inactive)) { engine in
            let client = TestClient(engine: engine)
            var request = Docker.SwarmInit()
            request.DefaultAddrPool = ["10.20.0.0/16", "10.20.1.0/24"]
            let overlapping = try await client.send("POST", "/swarm/init", request)
            #expect(overlapping.status == 400)
            #expect(overlapping.message.contains("overlaps"))
            request.DefaultAddrPool = ["10.20.0.0/16"]
            let begun = try await client.send("POST", "/swarm/init", request)
            #expect(try begun.decoded(String.self) == NodeID(value: 77).description)
            let again = try await client.send("POST", "/swarm/init", request)
            #expect(again.status == 503)
            #expect(again.message.hasPrefix("This node is already part of a swarm."))
            let swarm: Docker.Swarm = try await client.get("/swarm").decoded()
            #expect(swarm.JoinTokens?.Worker == "SWMTKN-worker")
            let expiring: Docker.JoinTokens = try await client.get("/swarm/tokens?expires=1h").decoded()
            #expect(expiring.Worker == "SWMTKN-worker-expiring")
            #expect(try await client.get("/swarm/tokens").status == 400)
            #expect(try await client.get("/swarm/tokens?expires=0s").status == 400)
            let rotate = "/swarm/update?version=\(swarm.Version.Index)&rotateWorkerToken=true"
            #expect(try await client.send("POST", rotate, swarm.Spec).status == 200)
            #expect(try await client.get("/swarm").decoded(Docker.Swarm.self).JoinTokens?.Worker == "SWMTKN-worker-2")
            #expect(try await client.send("POST", "/swarm/leave").status == 503)
            #expect(try await client.send("POST", "/swarm/leave?force=true").status == 200)
            var join = Docker.SwarmJoin()
            join.JoinToken = "wrong"
            #expect(try await client.send("POST", "/swarm/join", join).status == 401)
        }
    }

    @Test func aMalformedBodyNamesTheField() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let answer = try await client.send(
                "POST", "/services/create", raw: Array(#"{"Name":"a","Mode":{"Replicated":{"Replicas":-1}}}"#.utf8))
            #expect(answer.status == 400)
            #expect(answer.message == "Mode.Replicated.Replicas: the number is out of range")
            var spec = serviceSpec("a")
            spec.TaskTemplate?.ContainerSpec?.StopGracePeriod = -5
            let negative = try await client.send("POST", "/services/create", spec)
            #expect(negative.message == "TaskTemplate.ContainerSpec.StopGracePeriod: -5 ns is negative")
            #expect(try await client.send("POST", "/services/create", raw: Array("{".utf8)).status == 400)
            let large = Array(repeating: UInt8(ascii: " "), count: 5 << 20)
            #expect(try await client.send("POST", "/services/create", raw: large).status == 400)
        }
    }
}
