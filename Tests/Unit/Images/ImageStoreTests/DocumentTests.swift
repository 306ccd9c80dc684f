import Primitives
import Testing

@testable import ImageStore

private func digest(_ digit: Character) -> String { "sha256:" + String(repeating: digit, count: 64) }

private func decode(_ text: String, _ type: String? = nil) throws(Failure) -> ManifestDocument {
    try ManifestDocument.decode(Array(text.utf8), contentType: type)
}

@Suite struct ManifestTests {
    private let docker = """
        {"schemaVersion": 2, "mediaType": "application/vnd.docker.distribution.manifest.v2+json",
         "config": {"mediaType": "application/vnd.docker.container.image.v1+json", "size": 1469, "digest": "\(digest("a"))"},
         "layers": [{"mediaType": "application/vnd.docker.image.rootfs.diff.tar.gzip", "size": 2219949, "digest": "\(digest("b"))"}]}
        """
    private let index = """
        {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": [
         {"mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": "\(digest("1"))", "size": 1,
          "platform": {"architecture": "arm64", "os": "linux", "variant": "v8"}},
         {"mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": "\(digest("2"))", "size": 1,
          "platform": {"architecture": "amd64", "os": "windows", "os.version": "10.0"}},
         {"mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": "\(digest("3"))", "size": 1,
          "platform": {"architecture": "amd64", "os": "linux"}},
         {"mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": "\(digest("4"))", "size": 1,
          "annotations": {"vnd.docker.reference.type": "attestation-manifest"},
          "platform": {"architecture": "unknown", "os": "unknown"}}]}
        """

    @Test func dockerSchema2IsRead() throws {
        guard case .image(let manifest, let type) = try decode(docker) else {
            Issue.record("no image")
            return
        }
        #expect(type == MediaType.dockerManifest)
        #expect(manifest.config.digest.description == digest("a"))
        #expect(manifest.layers.map(\.size) == [2_219_949])
    }

    @Test func aNullLayerListIsReadAsEmpty() throws {
        let start = try #require(docker.firstRange(of: "[{"))
        guard case .image(let manifest, _) = try decode(String(docker[..<start.lowerBound]) + "null}") else {
            Issue.record("no image")
            return
        }
        #expect(manifest.layers.isEmpty)
    }

    @Test(arguments: [("amd64", nil, "3"), ("arm64", "v8", "1"), ("arm64", nil, "1")])
    func theIndexesManifestForTheMachineIsChosen(architecture: String, variant: String?, expected: Character) throws {
        guard case .list(let list, _) = try decode(index) else {
            Issue.record("no index")
            return
        }
        let platform = ImagePlatform(architecture: architecture, variant: variant)
        #expect(list.candidates(for: platform).first?.digest.description == digest(expected))
        #expect(list.candidates(for: ImagePlatform(architecture: "riscv64")).first == nil)
        #expect(list.platforms == "linux/arm64/v8, windows/amd64, linux/amd64")
    }

    /// Managers rely on this.
    @Test func anAMD64HostAcceptsA386Image() throws {
        let narrow = index.replacing(
            #""architecture": "amd64", "os": "linux""#, with: #""architecture": "386", "os": "linux""#)
        guard case .list(let list, _) = try decode(narrow) else {
            Issue.record("no index")
            return
        }
        #expect(list.candidates(for: ImagePlatform(architecture: "amd64")).first?.digest.description == digest("3"))
    }

    @Test func anARM64HostPrefersTheNewest32BitVariant() {
        let entries = ["v5", "v7", "v6"].map { variant in
            var entry = ContentDescriptor(mediaType: MediaType.ociManifest, digest: .init(hashing: []), size: 1)
            entry.platform = ImagePlatform(architecture: "arm", variant: variant)
            return entry
        }
        let list = ManifestList(schemaVersion: 2, manifests: entries)
        #expect(list.candidates(for: ImagePlatform(architecture: "arm64", variant: "v8")) == [entries[1]])
    }

    @Test(arguments: [(nil, "v1"), ("v3", "v3")] as [(String?, String)])
    func theAMD64VariantThatEveryProcessorRunsIsTheDefault(asked: String?, expected: String) {
        let entries = ["v4", "v3", "v1", "v2"].map { variant in
            var entry = ContentDescriptor(mediaType: MediaType.ociManifest, digest: .init(hashing: []), size: 1)
            entry.platform = ImagePlatform(architecture: "amd64", variant: variant)
            return entry
        }
        let list = ManifestList(schemaVersion: 2, manifests: entries)
        let chosen = list.candidates(for: ImagePlatform(architecture: "amd64", variant: asked))
        #expect(chosen.map(\.platform?.variant) == [expected])
    }

    @Test func entriesThatCannotBeUsedDoNotHideTheOthers() throws {
        let mixed = """
            {"schemaVersion": 2, "manifests": [
             {"mediaType": "\(MediaType.ociManifest)", "digest": "sha512:\(String(repeating: "0", count: 128))",
              "size": 1, "platform": {"architecture": "s390x", "os": "linux"}},
             {"mediaType": "\(MediaType.ociManifest)", "digest": "\(digest("3"))", "size": 1, "platform": {}},
             {"mediaType": "\(MediaType.ociManifest)", "digest": "\(digest("1"))", "size": 1,
              "platform": {"architecture": "arm64", "os": "linux"}}]}
            """
        guard case .list(let list, _) = try decode(mixed) else {
            Issue.record("no index")
            return
        }
        #expect(list.candidates(for: ImagePlatform(architecture: "arm64")).first?.digest.description == digest("1"))
        #expect(list.platforms == "linux/arm64, linux/s390x (with a digest other than sha256, which is not supported)")
        #expect(throws: (any Error).self) { try decode(mixed.replacing(digest("3"), with: "sha256:00")) }
    }

    @Test func anEntryWithoutAPlatformIsTheLastResort() throws {
        let mixed = """
            {"schemaVersion": 2, "manifests": [
             {"mediaType": "\(MediaType.ociManifest)", "digest": "\(digest("3"))", "size": 1},
             {"mediaType": "\(MediaType.ociManifest)", "digest": "\(digest("1"))", "size": 1,
              "platform": {"architecture": "arm64", "os": "linux"}}]}
            """
        guard case .list(let list, _) = try decode(mixed) else {
            Issue.record("no index")
            return
        }
        #expect(list.candidates(for: ImagePlatform(architecture: "amd64")).first?.digest.description == digest("3"))
        #expect(list.candidates(for: ImagePlatform(architecture: "arm64")).first?.digest.description == digest("1"))
    }

    @Test func theContentTypeIsUsedIfTheManifestHasNoMediaType() throws {
        let silent = docker.replacing(
            #""mediaType": "application/vnd.docker.distribution.manifest.v2+json","#, with: "")
        guard case .image(_, let type) = try decode(silent, MediaType.dockerManifest) else {
            Issue.record("no image")
            return
        }
        #expect(type == MediaType.dockerManifest)
    }

    @Test func invalidManifestsAreRejectedWithAReason() {
        func reason(_ text: String, _ type: String? = nil) -> String {
            do {
                _ = try decode(text, type)
                return ""
            } catch {
                return error.description
            }
        }
        #expect(reason("{").contains("the manifest cannot be read"))
        #expect(reason("{\"schemaVersion\": 1}").contains("schema 1"))
        #expect(reason(docker.replacing(digest("b"), with: "sha512:00")).contains("not a sha256 digest"))
        #expect(reason(docker.replacing("2219949", with: "-1")).contains("-1 bytes"))
        #expect(
            reason(docker.replacing("application/vnd.docker.image.rootfs.diff.tar.gzip", with: "text/plain")).contains(
                "not a container image"))
        #expect(
            reason(docker.replacing("{\"schemaVersion\"", with: "{\"manifests\": [], \"schemaVersion\"")).contains(
                "does not fit"))
        #expect(reason(docker.replacing("\"layers\"", with: "\"lawyers\"")).contains("layers is missing"))
    }
}

@Suite struct ImageConfigTests {
    private let golden = """
        {"architecture":"amd64","author":"me","config":{"Cmd":["serve"],"Entrypoint":["/app"],"Env":["PATH=/bin","A=b=c"],\
        "ExposedPorts":{"53/udp":{},"80/tcp":{}},"Healthcheck":{"Interval":5000000000,"Retries":3,\
        "Test":["CMD-SHELL","curl localhost"],"Timeout":1000000000},"Labels":{"k":"v"},"StopSignal":"SIGINT","User":"1000:100",\
        "Volumes":{"/data":{}},"WorkingDir":"/srv"},"created":"2024-01-02T03:04:05.000000000Z","history":[{"created_by":"RUN x"},\
        {"comment":"c","empty_layer":true}],"os":"linux","rootfs":{"diff_ids":["\(digest("c"))"],"type":"layers"}}
        """

    @Test func theConfigurationIsReadAndWritten() throws {
        let config = try ImageConfig(decoding: Array(golden.utf8))
        #expect(config.entrypoint == ["/app"])
        #expect(config.command == ["serve"])
        #expect(config.environment == ["PATH=/bin", "A=b=c"])
        #expect(config.exposedPorts == ["53/udp", "80/tcp"])
        #expect(config.volumes == ["/data"])
        #expect(config.user == "1000:100")
        #expect(config.workingDirectory == "/srv")
        #expect(config.stopSignal == "SIGINT")
        #expect(config.labels == ["k": "v"])
        #expect(config.healthcheck?.test == ["CMD-SHELL", "curl localhost"])
        #expect(config.healthcheck?.interval == .seconds(5))
        #expect(config.healthcheck?.startPeriod == nil)
        #expect(config.healthcheck?.retries == 3)
        #expect(config.diffIDs.map(\.description) == [digest("c")])
        #expect(config.history.map(\.isEmptyLayer) == [false, true])
        #expect(String(decoding: try config.encoded(), as: UTF8.self) == golden)
    }

    @Test func nullConfigFieldsAreReadAsEmpty() throws {
        let text = """
            {"architecture":"amd64","os":"linux","config":{"Cmd":null,"Env":null,"Labels":null,"Volumes":null,"Entrypoint":null},
             "rootfs":{"type":"layers","diff_ids":null},"history":null,"container":"x"}
            """
        let config = try ImageConfig(decoding: Array(text.utf8))
        #expect(config.command.isEmpty && config.environment.isEmpty && config.labels.isEmpty && config.diffIDs.isEmpty)
    }
}

@Suite struct RegistryEndpointTests {
    @Test func bearerChallengesAreRead() {
        let header =
            #"Bearer realm="https://auth.docker.io/token",service="registry.docker.io",scope="repository:a/b:pull,push""#
        #expect(
            AuthenticationChallenge.parse([header])
                == .bearer(
                    realm: "https://auth.docker.io/token", service: "registry.docker.io",
                    scope: "repository:a/b:pull,push"))
        #expect(
            AuthenticationChallenge.parse(["Basic realm=\"x\"", "bearer realm=http://x/t"])
                == .bearer(realm: "http://x/t", service: nil, scope: nil))
        #expect(AuthenticationChallenge.parse(["BASIC realm=\"a \\\" b\""]) == .basic)
        #expect(
            AuthenticationChallenge.parse(["Digest realm=\"x\"", "Bearer service=x,", "Bearer realm=\""]) != .basic)
        #expect(AuthenticationChallenge.parse(["Negotiate"]) == nil)
    }

    @Test func loopbackAndListedRegistriesAreInsecure() throws {
        let insecure = try InsecureRegistries(["10.1.0.0/16", "fd00:1::/32", "registry.lan", "Other.lan:5000"])
        for registry in [
            "localhost", "localhost:5000", "127.0.0.1:5000", "127.9.9.9", "[::1]:5000", "10.1.2.3:5000",
            "registry.lan:1", "other.lan:5000", "[fd00:1::7]:5000",
        ] {
            #expect(insecure.contains(registry), "\(registry)")
        }
        for registry in [
            "docker.io", "10.2.0.1:5000", "other.lan", "localhost.example.com", "128.0.0.1", "127.0.0.1.example.com",
            "[fd00:2::7]:5000",
        ] {
            #expect(!insecure.contains(registry), "\(registry)")
        }
        #expect(throws: Failure.self) { try InsecureRegistries(["http://registry.lan"]) }
    }

    /// A registry's name alone does not show which networks it is in.
    @Test func aNamesAddressesAreComparedWithNetworks() throws {
        let insecure = try InsecureRegistries(["10.1.0.0/16"])
        #expect(insecure.hasNetworks && !insecure.contains("registry.lan:5000"))
        #expect(insecure.contains(address: "10.1.2.3") && !insecure.contains(address: "10.2.0.1"))
        #expect(HostAddresses.find("localhost").contains("127.0.0.1"))
        #expect(HostAddresses.find("fd00::7") == ["fd00::7"])
        #expect(HostAddresses.find("no-such-name.invalid").isEmpty)
    }

    @Test func retryAfterIsParsedAndHonored() throws {
        let now = try #require(Timestamp(rfc3339: "1994-11-06T08:49:00Z"))
        func asked(_ text: String?) -> Duration? {
            var error = RegistryError(status: 429, body: [], hasCredentials: false)
            error.note(retryAfter: text, now: now)
            return error.retryAfter
        }
        #expect(asked("30") == .seconds(30))
        #expect(asked("Sun, 06 Nov 1994 08:49:37 GMT") == .seconds(37))
        #expect(asked("Sun, 06 Nov 1993 08:49:37 GMT") == .zero)
        #expect(asked("soon") == nil && asked(nil) == nil)
        let policy = RetryPolicy()
        #expect(policy.delay(after: 0, asked: .seconds(30)) == .seconds(30))
        #expect(policy.delay(after: 0, asked: .seconds(3_600)) == nil)
        #expect(try #require(policy.delay(after: 0, asked: .zero)) > .zero)
    }

    @Test func queriesAreEscaped() {
        #expect("repository:a/b:pull,push ü".percentEncoded == "repository%3Aa%2Fb%3Apull%2Cpush%20%C3%BC")
    }
}

@Suite struct ReferenceIndexTests {
    private func image(_ digit: Character) throws -> StoredImage {
        let config = try #require(ContentDigest(digest(digit)))
        let manifest = ContentDigest(hashing: Array(digest(digit).utf8))
        return StoredImage(
            manifest: ContentDescriptor(mediaType: MediaType.ociManifest, digest: manifest, size: 1),
            config: ContentDescriptor(mediaType: MediaType.ociConfig, digest: config, size: 2), layers: [], diffIDs: [],
            storedAtNanoseconds: 3)
    }

    /// A build also adds references by digest. These must not make its images eligible for eviction by the size limit.
    @Test func aLocallyBuiltImageIsNotAtARegistryUntilPushed() throws {
        var index = ReferenceIndex()
        var built = try image("a")
        built.isOnlyHere = true
        let manifest = built.manifest.digest
        index.add(built)
        index.set(try ImageReference(parsing: "web:1").pinned(to: manifest), target: manifest, manifest: manifest)
        #expect(!index.isAtRegistry(manifest))
        index.noteRegistry(has: manifest)
        #expect(index.isAtRegistry(manifest))
    }

    @Test func theIndexRoundTripsThroughItsEncoding() throws {
        var index = ReferenceIndex()
        let first = try image("a")
        index.add(first)
        index.set(try ImageReference(parsing: "web:1"), target: first.config.digest, manifest: first.manifest.digest)
        index.set(
            try ImageReference(parsing: "web:1").pinned(to: first.config.digest), target: first.config.digest,
            manifest: first.manifest.digest)
        let bytes = try index.encoded()
        #expect(try ReferenceIndex(decoding: bytes, path: "x") == index)
        let newer = String(decoding: bytes, as: UTF8.self).replacing("\"version\":1", with: "\"version\":2")
        let failure = #expect(throws: Failure.self) { try ReferenceIndex(decoding: Array(newer.utf8), path: "x") }
        #expect(failure?.message.contains("version 2, this program reads 1") == true)
        #expect(throws: Failure.self) { try ReferenceIndex(decoding: Array(bytes.dropLast()), path: "x") }
    }

    @Test func aMissingImageCannotBeTagged() throws {
        var index = ReferenceIndex()
        let (name, gone) = (try ImageReference(parsing: "web:1"), try image("a").manifest.digest)
        index.set(name, target: gone, manifest: gone)
        #expect(index.references.isEmpty)
    }

    @Test func mismatchedLayerSizesAreReportedAsAnInconsistency() throws {
        var index = ReferenceIndex()
        var stored = try image("a")
        index.add(stored)
        #expect(index.contradiction == nil)
        stored.fileBytes = [1]
        index.add(stored)
        #expect(index.contradiction?.hasSuffix("has 0 layers, and the sizes of 1") == true)
    }

    @Test func aRepeatedLayerIsMountedAtItsUppermostPosition() throws {
        let (base, empty, files) = (
            ContentDigest(hashing: [1]), ContentDigest(hashing: [2]), ContentDigest(hashing: [3])
        )
        var stored = try image("a")
        stored.diffIDs = [base, empty, files, empty]
        #expect(stored.layersToMount == [empty, files, base])
    }

    @Test func imagesAreFoundByNameAndId() throws {
        var index = ReferenceIndex()
        let (first, second) = (try image("a"), try image("b"))
        index.add(first)
        index.add(second)
        index.set(try ImageReference(parsing: "web"), target: first.manifest.digest, manifest: first.manifest.digest)
        #expect(try index.find("web") == first)
        #expect(try index.find("docker.io/library/web:latest") == first)
        #expect(try index.find("aaaa") == first)
        #expect(try index.find(digest("b")) == second)
        #expect(throws: Failure.self) { try index.find("cccc") }
    }
}
