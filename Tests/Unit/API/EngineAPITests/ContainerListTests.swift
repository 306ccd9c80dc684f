import DockerSchema
import EngineFakes
import Primitives
import Testing

@testable import EnginePorts
@testable import ImageAPI

/// `GET /containers/json` and other routes that cover all containers.
@Suite struct ContainerListTests {
    private func names(_ client: TestClient, _ filters: String, _ query: String = "") async throws -> [String] {
        let path = "/containers/json?filters=\(TestClient.escaped(filters))\(query)"
        return try await client.get(path).decoded([Docker.ContainerSummary].self).flatMap(\.Names).sorted()
    }

    @Test func publishAndExposeFiltersMatchPortsOfRunningContainers() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            var config = Docker.ContainerConfig()
            config.Image = "web:1"
            config.Cmd = Docker.Words(["sleep", "1000"])
            config.ExposedPorts = ["80/tcp": Docker.Empty(), "9000/tcp": Docker.Empty()]
            var host = Docker.HostConfig()
            host.PortBindings = ["80/tcp": [Docker.PortBinding(HostPort: "8080")]]
            let create = Docker.ContainerCreate(config: config, HostConfig: host)
            #expect(try await client.send("POST", "/containers/create?name=web", create).status == 201)
            // A container that is not running exposes no ports.
            #expect(try await names(client, #"{"expose":["80"]}"#, "&all=1").isEmpty)
            #expect(try await client.send("POST", "/containers/web/start").status == 204)
            for (filter, isFound) in [
                (#"{"publish":["8080"]}"#, true), (#"{"publish":["8000-8100/tcp"]}"#, true),
                (#"{"publish":["80"]}"#, false), (#"{"publish":["8080/udp"]}"#, false),
                (#"{"expose":["80"]}"#, true), (#"{"expose":["9000"]}"#, true), (#"{"expose":["8080"]}"#, false),
                (#"{"expose":["1"],"publish":["8080"]}"#, true),
            ] { #expect(try await names(client, filter) == (isFound ? ["/web"] : []), "\(filter)") }
            _ = try await client.send("DELETE", "/containers/web?force=1")
        }
    }

    @Test func containersThatDoNotRunAreListedOnlyWithAllOrAStatusFilter() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            for name in ["one", "two"] {
                let body = Docker.ContainerCreate(config: Docker.ContainerConfig())
                var create = body
                create.config.Image = "web:1"
                #expect(try await client.send("POST", "/containers/create?name=\(name)", create).status == 201)
            }
            #expect(try await names(client, #"{"since":["one"]}"#).isEmpty)
            #expect(try await names(client, #"{"since":["one"]}"#, "&all=1") == ["/two"])
            #expect(try await names(client, #"{"before":["two"]}"#, "&all=1") == ["/one"])
            #expect(try await names(client, #"{"status":["created"]}"#) == ["/one", "/two"])
            #expect(try await names(client, "null", "&all=1") == ["/one", "/two"])
            #expect(try await names(client, #"{"is-task":["true"]}"#, "&all=1").isEmpty)
            let answer = try await client.get("/containers/json?filters=\(TestClient.escaped(#"{"is-task":["x"]}"#))")
            #expect(answer.status == 400)
        }
    }

    /// `docker rm -f $(docker ps -aq --filter ancestor=web:1)` must not remove containers of other images.
    @Test func onlyImagesMadeFromAnotherHaveItAsAncestor() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func step(_ text: String, at seconds: Int64 = 100, layer: Bool = false) -> ImageStep {
                ImageStep(
                    created: Timestamp(nanoseconds: seconds * 1_000_000_000), createdBy: text, comment: "",
                    isEmptyLayer: !layer)
            }
            let base = step("ADD rootfs.tar /", layer: true)
            let images: [(name: String, layers: [String], history: [ImageStep])] = [
                ("base:1", ["a"], [base]),
                ("web:2", ["a"], [base, step("LABEL version=2")]),
                ("web:3", ["a"], [base, step("LABEL version=3")]),
                // With SOURCE_DATE_EPOCH=50.
                (
                    "shop:1", ["a", "b"],
                    [base, step("LABEL version=2"), step("COPY . /", layer: true)].map {
                        ImageStep(
                            created: Timestamp(nanoseconds: 50), createdBy: $0.createdBy, comment: "",
                            isEmptyLayer: $0.isEmptyLayer)
                    }
                ),
                // From the same files, imported at other times.
                ("again:1", ["a"], [step("ADD rootfs.tar /", at: 200, layer: true), step("CMD sh", at: 200)]),
                ("early:1", ["a"], [step("ADD rootfs.tar /", at: 90, layer: true), step("CMD sh", at: 110)]),
                ("silent:1", ["c"], []), ("silent:2", ["c"], []),
                ("louder:1", ["c", "d"], [step("COPY", layer: true)]),
                ("empty:1", [], []),
            ]
            for (number, image) in images.enumerated() {
                var record = ImageRecord(id: "sha256:" + String(repeating: "\(number)", count: 64), tags: [image.name])
                (record.layers, record.history) = (image.layers, image.history)
                await engine.images.add(record)
                var create = Docker.ContainerCreate(config: Docker.ContainerConfig())
                create.config.Image = image.name
                let name = image.name.replacing(":", with: "-")
                _ = try await client.send("POST", "/containers/create?name=\(name)", create)
            }
            for (ancestor, found) in [
                ("base:1", ["/base-1", "/shop-1", "/web-2", "/web-3"]), ("web:2", ["/shop-1", "/web-2"]),
                ("web:3", ["/web-3"]), ("silent:1", ["/louder-1", "/silent-1"]), ("empty:1", ["/empty-1"]),
                ("lost:1", []),
            ] {
                let listed = try await names(client, #"{"ancestor":["\#(ancestor)"]}"#, "&all=1")
                #expect(listed == found, "\(ancestor)")
            }
        }
    }

    /// `docker rm -f $(docker ps -aq --filter id=$UNSET)` removes nothing.
    @Test func anEmptyOrAmbiguousIDFilterMatchesNoContainer() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            var ids: [String] = []
            // More containers than hexadecimal digits, so that two ids share a prefix.
            for number in 0...16 {
                var create = Docker.ContainerCreate(config: Docker.ContainerConfig())
                create.config.Image = "web:1"
                let answer = try await client.send("POST", "/containers/create?name=web\(number)", create)
                ids.append(try answer.decoded(Docker.ContainerCreated.self).Id)
            }
            let shared = try #require(Dictionary(grouping: ids, by: \.first).first { $0.value.count > 1 }?.key)
            for (wanted, found) in [(ids[3], ["/web3"]), ("", []), ("\(shared)", [])] {
                let listed = try await names(client, #"{"id":["\#(wanted)"]}"#, "&all=1")
                #expect(listed == found, "\(wanted)")
            }
            let prune = "/containers/prune?filters=" + TestClient.escaped(#"{"label!":[""]}"#)
            #expect(try await client.send("POST", prune).status == 400)
        }
    }

    /// Clients read these fields without checking that they exist.
    @Test func containerInspectionIncludesUnsetNetworkFieldsAsNull() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            var create = Docker.ContainerCreate(config: Docker.ContainerConfig())
            create.config.Image = "web:1"
            #expect(try await client.send("POST", "/containers/create?name=one", create).status == 201)
            let text = try await client.get("/containers/one/json").text
            for member in ["Aliases", "DNSNames", "IPAMConfig"] {
                #expect(text.contains(#""\#(member)":null"#), "\(member)")
            }
        }
    }

    /// Mounting a different directory than the requested one would be worse than an error.
    @Test func aMountsUnknownOptionIsRefused() async throws {
        try await FakeEngine.serve { engine in
            let json = """
                {"Image":"web:1","HostConfig":{"Mounts":[{"Type":"volume","Source":"data","Target":"/data",
                "BindOptions":{"Relabel":true}}]}}
                """
            let client = TestClient(engine: engine)
            let answer = try await client.send("POST", "/containers/create", raw: Array(json.utf8))
            #expect(answer.status == 400)
            #expect(answer.message.hasPrefix("HostConfig.Mounts[0].BindOptions.Relabel is not supported"))
        }
    }

    @Test func aLayerOfSeveralImagesIsCountedOnce() {
        func image(_ name: String, _ layers: [String: Int64]) -> ImageRecord {
            var image = ImageRecord(id: name, tags: [], sizeBytes: layers.values.reduce(0, +))
            let sorted = layers.sorted { $0.key < $1.key }
            (image.layers, image.layerSizes) = (sorted.map(\.key), sorted.map(\.value))
            return image
        }
        var (web, app) = (image("web", ["base": 100, "web": 5]), image("app", ["base": 100, "app": 7]))
        // Each image also has its own config, which must count, or clients would show negative reclaimable space.
        (web.sizeBytes, app.sizeBytes) = (web.sizeBytes + 1, app.sizeBytes + 2)
        let unknown = ImageRecord(id: "old", tags: [], sizeBytes: 1000)
        let use = LayerUse([web, app, unknown])
        #expect(use.totalBytes == 1115)
        #expect([web, app, unknown].map(use.sharedBytes) == [100, 100, 0])
        #expect(LayerUse([web]).sharedBytes(of: web) == 0)
    }
}
