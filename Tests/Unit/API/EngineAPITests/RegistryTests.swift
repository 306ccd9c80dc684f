import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Foundation
import NIOHTTP1
import Primitives
import Testing

/// The cluster as a registry, serving the OCI distribution API.
@Suite struct RegistryTests {
    private struct Errors: Decodable {
        struct Item: Decodable {
            var code: String
            var message: String
            var detail: [String: String]?
        }

        var errors: [Item]
    }

    private struct Names: Decodable {
        var tags: [String]?
        var repositories: [String]?
    }

    private static let config = Array(#"{"architecture":"arm64","os":"linux"}"#.utf8)
    private static let imageType = "application/vnd.oci.image.manifest.v1+json"
    private static let indexType = "application/vnd.oci.image.index.v1+json"

    private func code(_ answer: TestClient.Answer) -> String {
        (try? answer.decoded(Errors.self).errors.first?.code) ?? answer.text
    }

    private func descriptor(_ bytes: [UInt8], _ type: String, _ more: String = "") -> String {
        #"{"mediaType":"\#(type)","digest":"\#(FakeRegistry.digest(bytes))","size":\#(bytes.count)\#(more)}"#
    }

    private func image(_ layers: [UInt8]..., more: String = "") -> [UInt8] {
        let config = descriptor(Self.config, "application/vnd.oci.image.config.v1+json")
        let list = layers.map { descriptor($0, "application/vnd.oci.image.layer.v1.tar") }.joined(separator: ",")
        return Array(#"{"schemaVersion":2,"config":\#(config),"layers":[\#(list)]\#(more)}"#.utf8)
    }

    private func upload(_ bytes: [UInt8], to name: String, _ client: TestClient) async throws {
        let answer = try await client.send(
            "POST", "/v2/\(name)/blobs/uploads/?digest=\(FakeRegistry.digest(bytes))", raw: bytes)
        #expect(answer.status == 201, "\(answer.text)")
    }

    private func put(
        _ manifest: [UInt8], as name: String, _ reference: String, _ client: TestClient, _ type: String = imageType
    ) async throws -> TestClient.Answer {
        try await client.send(
            "PUT", "/v2/\(name)/manifests/\(reference)", raw: manifest, headers: ["Content-Type": type])
    }

    @Test func theBaseEndpointAnnouncesTheDistributionAPI() async throws {
        try await FakeEngine.serve { engine in
            let answer = try await TestClient(engine: engine).get("/v2/")
            #expect(answer.status == 200)
            #expect(answer.headers.first(name: "Docker-Distribution-API-Version") == "registry/2.0")
        }
    }

    @Test func aPushedManifestBecomesAClusterImage() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let layer = Array("layer".utf8)
            for blob in [Self.config, layer] { try await upload(blob, to: "team/web", client) }
            let manifest = image(layer)
            let digest = FakeRegistry.digest(manifest)
            let answer = try await put(manifest, as: "team/web", "1", client)
            #expect(answer.status == 201, "\(answer.text)")
            #expect(answer.headers.first(name: "Docker-Content-Digest") == digest)
            #expect(answer.headers.first(name: "Location") == "/v2/team/web/manifests/1")
            #expect(await engine.registry.shared == ["team/web:1@\(digest)"])

            let known = try await engine.cluster.tables().cluster?.images.first
            #expect(known?.repository == "team/web" && known?.tag == "1" && known?.digest == digest)
            #expect(known?.platform == Platform(architecture: "arm64", os: "linux"))
            let found = try await client.get("/distribution/team/web:1/json").decoded(Docker.Distribution.self)
            #expect(found.Descriptor.digest == digest)

            for reference in ["1", digest] {
                let manifestAnswer = try await client.get("/v2/team/web/manifests/\(reference)")
                #expect(manifestAnswer.bytes == manifest)
                #expect(manifestAnswer.headers.first(name: "Content-Type") == Self.imageType)
                let head = try await client.send("HEAD", "/v2/team/web/manifests/\(reference)")
                #expect(head.status == 200 && head.bytes.isEmpty)
                #expect(head.headers.first(name: "Content-Length") == "\(manifest.count)")
            }
            #expect(code(try await client.get("/v2/team/web/manifests/2")) == "MANIFEST_UNKNOWN")
            #expect(code(try await client.get("/v2/web/manifests/\(digest)")) == "MANIFEST_UNKNOWN")
        }
    }

    @Test func aBlobIsReadAsAWholeAndInParts() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let blob = Array("0123456789".utf8)
            try await upload(blob, to: "web", client)
            let path = "/v2/web/blobs/\(FakeRegistry.digest(blob))"
            #expect(try await client.get(path).text == "0123456789")
            let head = try await client.send("HEAD", path)
            #expect(head.status == 200 && head.headers.first(name: "Content-Length") == "10")
            let part = try await client.send("GET", path, headers: ["Range": "bytes=2-8"])
            #expect(part.status == 206 && part.text == "2345678")
            #expect(part.headers.first(name: "Content-Range") == "bytes 2-8/10")
            #expect(try await client.send("GET", path, headers: ["Range": "bytes=10-"]).status == 416)
            let unknown = try await client.get("/v2/web/blobs/\(FakeRegistry.digest([1]))")
            #expect(unknown.status == 404 && code(unknown) == "BLOB_UNKNOWN")
            #expect(try await client.send("DELETE", path).status == 202)
            #expect(try await client.get(path).status == 404)
        }
    }

    @Test func aBlobIsUploadedInChunksOrMounted() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let begun = try await client.send("POST", "/v2/web/blobs/uploads/")
            #expect(begun.status == 202 && begun.headers.first(name: "Docker-Upload-UUID") != nil)
            let location = try #require(begun.headers.first(name: "Location"))
            func patch(_ text: String, _ range: String? = nil) async throws -> TestClient.Answer {
                try await client.send(
                    "PATCH", location, raw: Array(text.utf8), headers: range.map { ["Content-Range": $0] } ?? [:])
            }
            let first = try await patch("Hello", "0-4")
            #expect(first.status == 202 && first.headers.first(name: "Range") == "0-4")
            let wrong = try await patch("world", "6-10")
            #expect(wrong.status == 416 && wrong.headers.first(name: "Range") == "0-4")
            #expect(try await patch(", ").status == 202)
            let leap = try await client.send(
                "PUT", "\(location)?digest=\(FakeRegistry.digest([1]))", raw: [1], headers: ["Content-Range": "9-9"])
            #expect(leap.status == 416)
            let status = try await client.get(location)
            #expect(status.headers.first(name: "Location") == location)
            #expect(status.status == 204 && status.headers.first(name: "Range") == "0-6")
            let digest = FakeRegistry.digest(Array("Hello, world".utf8))
            let end = try await client.send(
                "PUT", "\(location)?digest=\(digest)", raw: Array("world".utf8), headers: ["Content-Range": "7-11"])
            #expect(end.status == 201 && end.headers.first(name: "Location") == "/v2/web/blobs/\(digest)")
            #expect(try await client.get("/v2/web/blobs/\(digest)").text == "Hello, world")
            #expect(code(try await client.get(location)) == "BLOB_UPLOAD_UNKNOWN")
            // An existing blob is mounted without an upload.
            for source in ["&from=web", ""] {
                let mount = try await client.send("POST", "/v2/db/blobs/uploads/?mount=\(digest)\(source)")
                #expect(mount.status == 201 && mount.headers.first(name: "Location") == "/v2/db/blobs/\(digest)")
            }
            let missing = try await client.send(
                "POST", "/v2/db/blobs/uploads/?mount=\(FakeRegistry.digest([1]))&from=web")
            #expect(missing.status == 202)
            let other = try #require(missing.headers.first(name: "Location"))
            #expect(try await client.send("DELETE", other).status == 204)
            #expect(try await client.send("DELETE", other).status == 404)
        }
    }

    @Test func aBlobMayBeEmpty() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let begun = try await client.send("POST", "/v2/web/blobs/uploads/")
            let location = try #require(begun.headers.first(name: "Location"))
            let digest = FakeRegistry.digest([])
            #expect(try await client.send("PUT", "\(location)?digest=\(digest)").status == 201)
            let answer = try await client.get("/v2/web/blobs/\(digest)")
            #expect(answer.status == 200 && answer.headers.first(name: "Content-Length") == "0")
        }
    }

    @Test func aManifestMayComeWithItsTags() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            try await upload(Self.config, to: "web", client)
            let digest = FakeRegistry.digest(image())
            let answer = try await put(image(), as: "web", digest + "?tag=a&tag=b", client)
            #expect(answer.status == 201 && answer.headers.first(name: "OCI-Tag") == "a, b", "\(answer.text)")
            #expect(answer.headers.first(name: "Location") == "/v2/web/manifests/\(digest)")
            #expect(try await client.get("/v2/web/tags/list").decoded(Names.self).tags == ["a", "b"])
            #expect(await engine.registry.shared == ["web:a@\(digest)", "web:b@\(digest)"])
            #expect(code(try await put(image(), as: "web", digest + "?tag=.a", client)) == "TAG_INVALID")
            let many = (0...10).map { "tag=\($0)" }.joined(separator: "&")
            #expect(code(try await put(image(), as: "web", digest + "?" + many, client)) == "TAG_INVALID")
        }
    }

    /// Clients remove tags first, then manifests from the list down, then blobs.
    @Test func anIndexMustBeDeletedBeforeItsManifestsAndBlobs() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            try await upload(Self.config, to: "web", client)
            let (inner, configDigest) = (FakeRegistry.digest(image()), FakeRegistry.digest(Self.config))
            let list = descriptor(image(), Self.imageType)
            let index = Array(#"{"schemaVersion":2,"mediaType":"\#(Self.indexType)","manifests":[\#(list)]}"#.utf8)
            let outer = FakeRegistry.digest(index)
            #expect(try await put(image(), as: "web", inner, client).status == 201)
            #expect(try await put(index, as: "web", "1", client, Self.indexType).status == 201)
            func delete(_ what: String) async throws -> Int {
                try await client.send("DELETE", "/v2/web/\(what)").status
            }
            #expect(try await delete("manifests/\(inner)") == 405)
            #expect(try await delete("blobs/\(configDigest)") == 405)
            for what in ["manifests/1", "manifests/\(outer)", "manifests/\(inner)"] {
                #expect(try await delete(what) == 202, "\(what)")
                #expect(try await client.send("HEAD", "/v2/web/\(what)").status == 404, "\(what)")
            }
            #expect([202, 404].contains(try await delete("blobs/\(configDigest)")))
        }
    }

    @Test func invalidDigestsManifestsTagsAndNamesAreRejected() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let digest = FakeRegistry.digest([1])
            let bad = try await client.send("POST", "/v2/web/blobs/uploads/?digest=\(digest)", raw: [2])
            #expect(bad.status == 400 && code(bad) == "DIGEST_INVALID")
            let manifest = image([1], [2])
            let lacking = try await put(manifest, as: "web", "1", client)
            let errors = try lacking.decoded(Errors.self).errors
            #expect(lacking.status == 400 && errors.map(\.code) == Array(repeating: "MANIFEST_BLOB_UNKNOWN", count: 3))
            #expect(errors.last?.detail?["digest"] == FakeRegistry.digest([2]))
            #expect(code(try await put(Array("bla".utf8), as: "web", "1", client)) == "MANIFEST_INVALID")
            #expect(code(try await put(manifest, as: "web", digest, client)) == "DIGEST_INVALID")
            #expect(code(try await put(manifest, as: "web", "sha256:bad", client)) == "DIGEST_INVALID")
            #expect(code(try await put(manifest, as: "web", ".bad", client)) == "TAG_INVALID")
            #expect(try await client.get("/v2/web/manifests/.bad").status == 404)
            #expect(code(try await client.get("/v2/Web/tags/list")) == "NAME_INVALID")
            #expect(try await client.send("PUT", "/v2/web/tags/list").status == 405)
            #expect(try await client.get("/v2/web").status == 404)
            #expect(try await engine.cluster.tables().cluster?.images.isEmpty == true)
        }
    }

    /// Services learn all platforms of the manifest list.
    @Test func aListOfImagesIsOneImageForServices() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            try await upload(Self.config, to: "web", client)
            let manifest = image()
            let platforms = ["amd64", "arm64"].map { architecture in
                descriptor(manifest, Self.imageType, #","platform":{"os":"linux","architecture":"\#(architecture)"}"#)
            }
            let attestation = descriptor(
                manifest, Self.imageType, #","platform":{"os":"unknown","architecture":"unknown"}"#)
            let list = (platforms + [attestation]).joined(separator: ",")
            let index = Array(#"{"schemaVersion":2,"mediaType":"\#(Self.indexType)","manifests":[\#(list)]}"#.utf8)
            #expect(code(try await put(index, as: "web", "1", client, Self.indexType)) == "MANIFEST_BLOB_UNKNOWN")
            #expect(try await put(manifest, as: "web", FakeRegistry.digest(manifest), client).status == 201)
            #expect(try await put(index, as: "web", "1", client, Self.indexType).status == 201)
            let found = try await client.get("/distribution/web:1/json").decoded(Docker.Distribution.self)
            #expect(found.Descriptor.digest == FakeRegistry.digest(index))
            #expect(found.Platforms.map(\.architecture) == ["amd64", "arm64"])
            #expect(try await client.get("/v2/web/manifests/1").headers.first(name: "Content-Type") == Self.indexType)
        }
    }

    @Test func referrersAreListedBySubjectAndArtifactType() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            try await upload(Self.config, to: "web", client)
            let subject = image()
            let digest = FakeRegistry.digest(subject)
            #expect(try await put(subject, as: "web", "1", client).status == 201)
            func referrers(_ query: String = "") async throws -> [String] {
                let answer = try await client.get("/v2/web/referrers/\(digest)\(query)")
                #expect(answer.headers.first(name: "Content-Type") == Self.indexType)
                if !query.isEmpty { #expect(answer.headers.first(name: "OCI-Filters-Applied") == "artifactType") }
                struct List: Decodable { var manifests: [Docker.Descriptor] }
                return try answer.decoded(List.self).manifests.map(\.digest)
            }
            #expect(try await referrers() == [])
            let signatures = ["one", "two"].map { type in
                image(more: #","artifactType":"\#(type)","subject":\#(descriptor(subject, Self.imageType))"#)
            }
            let digests = signatures.map(FakeRegistry.digest)
            for signature in signatures {
                let answer = try await put(signature, as: "web", FakeRegistry.digest(signature), client)
                #expect(answer.status == 201 && answer.headers.first(name: "OCI-Subject") == digest)
            }
            #expect(try await referrers() == digests)
            #expect(try await referrers("?artifactType=two") == [digests[1]])
            for signature in digests {
                #expect(try await client.send("DELETE", "/v2/web/manifests/\(signature)").status == 202)
            }
            #expect(try await referrers() == [])
            #expect(try await client.get("/v2/web/tags/list").decoded(Names.self).tags == ["1"])
        }
    }

    @Test func namesAreListedInPagesAndDeleted() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            try await upload(Self.config, to: "web", client)
            for (name, tag) in [("web", "b"), ("web", "a"), ("db", "1"), ("web", "c")] {
                #expect(try await put(image(), as: name, tag, client).status == 201)
            }
            let page = try await client.get("/v2/web/tags/list?n=2")
            #expect(try page.decoded(Names.self).tags == ["a", "b"])
            #expect(page.headers.first(name: "Link") == "</v2/web/tags/list?n=2&last=b>; rel=\"next\"")
            #expect(try await client.get("/v2/web/tags/list?n=2&last=b").decoded(Names.self).tags == ["c"])
            #expect(try await client.get("/v2/_catalog").decoded(Names.self).repositories == ["db", "web"])
            #expect(try await client.get("/v2/none/tags/list").status == 404)
            #expect(try await client.get("/v2/web/tags/list?n=-1").status == 400)

            #expect(try await client.send("DELETE", "/v2/web/manifests/a").status == 202)
            #expect(try await client.get("/v2/web/tags/list").decoded(Names.self).tags == ["b", "c"])
            #expect(try await client.send("DELETE", "/v2/web/manifests/a").status == 404)
            let digest = FakeRegistry.digest(image())
            let service = serviceSpec("site", image: "web:b@\(digest)")
            #expect(try await client.send("POST", "/services/create", service).status == 201)
            let refusal = try await client.send("DELETE", "/v2/web/manifests/\(digest)")
            #expect(refusal.status == 405 && refusal.text.contains("site"), "\(refusal.text)")
            #expect(try await client.send("DELETE", "/services/site").status == 200)
            #expect(try await client.send("DELETE", "/v2/web/manifests/\(digest)").status == 202)
            #expect(try await client.get("/v2/_catalog").decoded(Names.self).repositories == ["db"])
        }
    }

    @Test func workersRejectUploadsAndNameTheManagers() async throws {
        try await FakeEngine.serve(member: SwarmMembership(state: .active, isManager: false)) { engine in
            let client = TestClient(engine: engine)
            #expect(try await client.get("/v2/").status == 200)
            let answer = try await client.send("POST", "/v2/web/blobs/uploads/")
            #expect(
                answer.status == 403 && code(answer) == "DENIED" && answer.text.contains("(10.1.0.1)"), "\(answer.text)"
            )
        }
    }

    @Test func aPushWarnsIfNoOtherManagerHasACopy() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            await engine.registry.loseManagers()
            try await upload(Self.config, to: "web", client)
            let answer = try await put(image(), as: "web", "1", client)
            #expect(answer.status == 201)
            #expect(answer.headers.first(name: "Warning")?.hasPrefix("299 - \"No other manager") == true)
        }
    }
}
