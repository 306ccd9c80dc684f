import Archives
import DockerSchema
import Dockerfile
import Primitives
import SwiftProtobuf
import Testing

@testable import BuildKitAPI

/// Parsing of BuildKit client requests.
@Suite struct RequestTests {
    private static func read(_ attributes: [String: String]) throws -> DockerfileRequest {
        try DockerfileRequest(attributes, cache: BuildKitCacheOptions())
    }

    @Test func attributesAreOptions() throws {
        let request = try Self.read([
            "filename": "web.Dockerfile", "target": "run", "build-arg:A": "1", "label:team": "shop", "no-cache": "",
            "image-resolve-mode": "pull", "force-network-mode": "none", "add-hosts": "db=10.0.0.1,cache=::1",
            "shm-size": "1024", "ulimit": "nofile=1024:2048,nproc=64", "vcs:revision": "abc",
            "cache-imports": #"[{"Type":"registry","Attrs":{"ref":"r:5000/web:cache"}}]"#,
            "context:base": "docker-image://alpine", "context:lib": "local:lib", "context:src": "https://x/y.git",
        ])
        var options = BuildOptions()
        options.dockerfile = "web.Dockerfile"
        options.target = "run"
        options.arguments = ["A": "1"]
        options.labels = ["team": "shop"]
        options.ignoresCache = true
        options.pulls = true
        options.network = .none
        options.cacheSources = try CacheLocation.read("type=registry,ref=r:5000/web:cache")
        #expect(request.options == options)
        #expect(request.host.ExtraHosts == ["db:10.0.0.1", "cache:::1"])
        #expect(request.host.ShmSize == 1024)
        #expect(request.host.Ulimits?.map(\.Hard) == [2048, 64])
        #expect(
            request.contexts == ["base": .image("alpine"), "lib": .folder("lib"), "src": .remote("https://x/y.git")])
        #expect(request.context == .folder("context") && request.dockerfileFolder == "dockerfile")
    }

    @Test func resourceLimitAttributesBecomeHostConfig() throws {
        let request = try Self.read([
            "memory": "2147483648", "memswap": "-1", "cpushares": "512", "cpuperiod": "0", "cpuquota": "50000",
            "cpusetcpus": "0-1", "cpusetmems": "0", "context:more": "local:more", "sharedkey:localdir:more": "more:n1",
        ])
        var host = Docker.HostConfig()
        (host.Memory, host.MemorySwap, host.CpuShares, host.CpuQuota) = (2_147_483_648, -1, 512, 50_000)
        (host.CpusetCpus, host.CpusetMems) = ("0-1", "0")
        #expect(request.host == host && request.contexts == ["more": .folder("more")])
    }

    @Test func theDockerfileMayBeElsewhere() throws {
        let remote = try Self.read(["context": "https://example.com/web.git"])
        #expect(remote.context == .remote("https://example.com/web.git") && remote.dockerfileFolder == nil)
        let typed = try Self.read(["context": "https://example.com/web.git", "dockerfilekey": "dockerfile"])
        #expect(typed.dockerfileFolder == "dockerfile")
        #expect(try Self.read(["context": "http://buildkit-session/x1"]).context == .upload("x1"))
    }

    @Test(arguments: [
        ["cgroup-parent": "x"], ["context:a": "oci-layout://b"], ["requestid": "frontend.lint"],
        ["attest:sbom": ""], ["ulimit": "nofile"], ["memory": "2g"],
    ])
    func unsupportedOrMalformedAttributesAreRejected(_ attributes: [String: String]) {
        #expect(throws: Failure.self) { try Self.read(attributes) }
    }

    @Test func aCacheFilterNamesStages() throws {
        let options = try Self.read(["no-cache": "base,app"]).options
        #expect(options.uncachedStages == ["base", "app"] && !options.ignoresCache)
    }

    @Test func duplicateCacheImportsAreMerged() throws {
        let cache = BuildKitCacheOptions.with { options in
            options.imports = [.with { ($0.type, $0.attributes) = ("registry", ["ref": "r:5000/web:cache"]) }]
        }
        let attributes = ["cache-imports": #"[{"Type":"registry","Attrs":{"ref":"r:5000/web:cache"}}]"#]
        #expect(try DockerfileRequest(attributes, cache: cache).options.cacheSources.count == 1)
    }

    @Test func frontendsForDockerfilesAreTaken() throws {
        func check(_ frontend: String, _ source: String = "") throws {
            try DockerfileRequest.check(frontend, source.isEmpty ? [:] : ["source": source])
        }
        try check("dockerfile.v0")
        for image in ["docker/dockerfile:1", "docker.io/docker/dockerfile-upstream@sha256:5a", "r:5000/hub/dockerfile"]
        {
            try check("gateway.v0", image)
        }
        for (frontend, image) in [
            ("", ""), ("gateway.v0", ""), ("gateway.v0", "mitchellh/buildpack"), ("other.v0", ""),
        ] {
            #expect(throws: Failure.self) { try check(frontend, image) }
        }
    }

    @Test func exporterOptionsSetNamesAndPush() throws {
        let pushed = try BuildExport(
            "moby", ["push": "true", "name": "r:5000/a:1,b", "unpack": "false", "tar": "true"])
        #expect(pushed.isPushed && pushed.names == ["r:5000/a:1", "b"])
        #expect(try !BuildExport("moby", ["push": "false"]).isPushed)
        #expect(try BuildExport("moby", ["name": "a:1", "push": ""]).isPushed)
        #expect(try BuildExport("local", ["mode": "delete"]).kind == .folder)
        // The node's own images with these names are not changed.
        let archive = try BuildExport("oci", ["name": "a:1"])
        #expect(archive.names == ["a:1"] && archive.nodeNames == [] && pushed.nodeNames == pushed.names)
        let response = try pushed.response(ExportedBuild(id: "sha256:1", digest: "sha256:2"))
        #expect(
            response["containerimage.config.digest"] == "sha256:1" && response["containerimage.digest"] == "sha256:2")
    }

    /// Options that buildx 0.36 sends by default, that its documentation lists, or that a later version may send.
    @Test func exporterOptionsWithoutEffectDoNotFailTheBuild() throws {
        let quiet = try BuildExport(
            "moby",
            [
                "prefer-image-digest": "true", "rewrite-timestamp": "true", "source-date-epoch": "1700000000",
                "compression": "gzip", "compression-level": "9", "oci-mediatypes": "1", "push-by-digest": "false",
            ])
        #expect(quiet.warnings == [])
        var options = BuildOptions()
        quiet.apply(to: &options)
        #expect(options.arguments == ["SOURCE_DATE_EPOCH": "1700000000"])
        let told = try BuildExport(
            "moby", ["annotation.org.example.title": "Shop", "compression": "zstd", "invented-tomorrow": "x"])
        #expect(told.warnings.count == 3 && told.warnings[0].contains("annotation.org.example.title=Shop"))
        #expect(told.warnings[1].contains("compression=zstd") && told.warnings[2].contains("invented-tomorrow=x"))
    }

    @Test(arguments: [
        ["oci": ["tar": "false"]], ["moby": ["push": "true"]], ["moby": ["name": "a", "push-by-digest": "1"]],
        ["local": ["platform-split": "true"]], ["oci": ["name": "Web:1"]], ["other": [:]],
    ])
    func otherOutputsAreRefused(_ output: [String: [String: String]]) {
        for (type, options) in output { #expect(throws: Failure.self) { try BuildExport(type, options) } }
    }

    @Test func theListingIsSortedAndResolvesHardLinks() {
        func file(_ path: String, _ kind: TarEntry.Kind = .file, _ size: Int64 = 0) -> TarEntry {
            TarEntry(path: path, kind: kind, mode: 0o4755, sizeBytes: size, modified: 1)
        }
        let archive = [
            file("./", .folder), file("b/", .folder), file("b/z", .file, 9), file("a.txt", .hardLink(to: "b/z")),
            file("b-c", .link(to: "b")), file("dev", .other(0x33)), file("b/a", .file, 4),
            file("x", .hardLink(to: "./b-c")), file("y", .hardLink(to: "dev")), file("z", .hardLink(to: "none")),
        ]
        let listing = FolderListing(archive)
        // For a hard-linked file, the first name in the listing has the content.
        #expect(listing.statuses.map(\.path) == ["a.txt", "b", "b/a", "b/z", "b-c", "x"])
        #expect(listing.statuses.map(\.link) == ["", "", "", "a.txt", "b", "b"])
        #expect(listing.statuses.map(\.size) == [9, 0, 4, 0, 0, 0])
        // The client requests the content of entries that are not links.
        #expect(
            listing.statuses.map { $0.mode & FileReception.Mode.link != 0 } == [false, false, false, false, true, true])
        #expect(listing.statuses[0].mode == FileReception.Mode.setUser | 0o755)
        #expect(archive.map(listing.number) == [nil, nil, 0, nil, nil, nil, 2, nil, nil, nil])
    }
}
