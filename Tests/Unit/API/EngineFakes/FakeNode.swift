public import ClusterModel
public import DockerSchema
import EngineCore
public import EnginePorts
import NIOCore
public import Primitives
import SettingParsers

/// An image store in memory with one image.
public actor FakeImages: ImagePort {
    public private(set) var records: [ImageRecord]
    public private(set) var uploaded: [UInt8] = []
    public private(set) var credentials: APICredentials?
    public private(set) var reclaimed: Int64 = 0
    /// The registry lookups in order, each with its user name.
    public private(set) var lookups: [(image: String, username: String?)] = []
    /// Digests of images that were pushed again, by name.
    private var moved: [String: String] = [:]
    /// Registries that no longer respond.
    private var silent: Set<String> = []
    private var isHeld = false
    private var copy = Result<Bool, Failure>.success(true)
    private var cached: Set<String> = []

    public init() {
        let digest = "sha256:" + String(repeating: "d", count: 64)
        records = [
            ImageRecord(
                id: "sha256:" + String(repeating: "b", count: 64), tags: ["web:1"],
                created: Timestamp(nanoseconds: 1_780_000_000_000_000_000), sizeBytes: 12_345_678)
        ]
        records[0].triggers = ["COPY . /src"]
        records[0].stored = Timestamp(nanoseconds: 1_780_000_000_000_000_000)
        records[0].manifest = ManifestRecord(
            digest: digest, mediaType: "application/vnd.oci.image.manifest.v1+json", sizeBytes: 500)
    }

    private static func manifest(of record: ImageRecord) -> ManifestRecord {
        ManifestRecord(
            digest: record.id, mediaType: "application/vnd.oci.image.manifest.v1+json", sizeBytes: 500)
    }

    public func list() -> [ImageRecord] { records }

    public func inspect(_ name: String, platform: APIImagePlatform?) throws -> ImageRecord {
        guard let record = records.first(where: { $0.tags.contains(name) || $0.id == name }) else {
            throw Failure(.notFound, "No such image: \(name)")
        }
        guard platform.map({ $0.architecture == record.architecture }) ?? true else {
            throw Failure(
                .notFound, "image with reference \(name) was found but does not provide the specified platform")
        }
        return record
    }

    public func pull(_ transfer: ImageTransfer, progress: @escaping @Sendable (APIImageProgress) -> Void) throws {
        let reference = transfer.reference
        credentials = transfer.credentials
        if reference.hasPrefix("missing") { throw Failure(.notFound, "manifest for \(reference) not found") }
        if reference.hasPrefix("private") { throw Failure(.unauthenticated, "\(reference): log in") }
        progress(APIImageProgress(status: "Pulling \(reference)"))
        if reference.hasPrefix("broken") { throw Failure(.unavailable, "the registry closed the connection") }
        progress(APIImageProgress(id: "abcdef012345", status: "Downloading", currentBytes: 10, totalBytes: 100))
        let name = reference.replacing("docker.io/library/", with: "")
        for name in transfer.hasAllTags ? ["\(name):1", "\(name):2"] : [name] {
            if records.contains(where: { $0.tags.contains(name) }) { continue }
            var record = ImageRecord(id: "sha256:" + String(repeating: "e", count: 64), tags: [name])
            record.architecture = transfer.platform?.architecture ?? record.architecture
            record.manifest = Self.manifest(of: record)
            records.append(record)
        }
        progress(APIImageProgress(status: "Status: Downloaded newer image for \(reference)"))
    }

    public func push(_ transfer: ImageTransfer, progress: @escaping @Sendable (APIImageProgress) -> Void) throws {
        progress(APIImageProgress(status: "The push refers to repository [\(transfer.reference)]"))
        if transfer.hasAllTags { progress(APIImageProgress(status: "all tags")) }
    }

    public func check(_ name: String) throws {
        if name.contains(" ") { throw Failure(.invalidArgument, "\"\(name)\" is no image's name") }
    }

    public func share(_ name: String, digest: String) throws {
        _ = try inspect(name, platform: nil)
        for index in records.indices where records[index].tags.contains(name) {
            records[index].digests = ["\(name.prefix { $0 != ":" })@\(digest)"]
            records[index].isUnpushed = false
        }
    }

    public func waitForCopy(of digest: String) throws -> Bool { try copy.get() }
    public func answerWaitsForCopies(with result: Result<Bool, Failure>) { copy = result }

    public func add(_ record: ImageRecord) { records.append(record) }

    /// Adds a locally built image.
    public func addBuilt(_ name: String, digest: String) {
        records.removeAll { $0.tags == [name] }
        var record = ImageRecord(id: digest, tags: [name], sizeBytes: 2_000)
        record.manifest = Self.manifest(of: record)
        record.isUnpushed = true
        records.append(record)
    }

    public func importRootfs(_ source: ImportSource, _ request: ImportRequest) async throws -> String {
        switch source {
        case .body(let body): for try await piece in body { uploaded += Array(piece.readableBytesView) }
        case .url(let url): uploaded = Array(url.utf8)
        }
        let id = "sha256:" + String(repeating: "c", count: 64)
        var record = ImageRecord(id: id, tags: request.reference.isEmpty ? [] : [request.reference])
        record.architecture = request.platform?.architecture ?? record.architecture
        record.manifest = Self.manifest(of: record)
        record.history = [
            ImageStep(created: nil, createdBy: "", comment: request.message, isEmptyLayer: false)
        ]
        records.append(record)
        return id
    }

    public func load(_ body: UploadBody, platform: APIImagePlatform?) async throws -> [String] {
        for try await piece in body { uploaded += Array(piece.readableBytesView) }
        return uploaded == Array("nameless".utf8) ? ["sha256:" + String(repeating: "e", count: 64)] : ["loaded:1"]
    }

    public func save(_ names: [String], platform: APIImagePlatform?) throws -> ArchiveBody {
        Self.stream(try names.map { try inspect($0, platform: platform).id }.joined(separator: " "))
    }

    public func save(_ image: String, as names: [String]) throws -> ArchiveBody {
        let id = try inspect(image, platform: nil).id
        return Self.stream(([id] + names).joined(separator: " "))
    }

    private static func stream(_ text: String) -> ArchiveBody {
        AsyncThrowingStream<ByteBuffer, any Error> { continuation in
            continuation.yield(ByteBuffer(string: text))
            continuation.finish()
        }
    }

    public func remove(_ name: String, platform: APIImagePlatform?, force: Bool) throws -> [APIImageRemoval] {
        let record = try inspect(name, platform: platform)
        records.removeAll { $0.id == record.id }
        return [.untagged(name), .deleted(record.id)]
    }

    public func prune(_ candidates: [ImageRecord], all: Bool) throws -> [APIImageRemoval] {
        try Set(candidates.map(\.id)).sorted().flatMap { try remove($0, platform: nil, force: false) }
    }

    public func survivorsOfPrune() -> Set<String> { [] }
    public func notePrune(reclaimedBytes: Int64) { reclaimed += reclaimedBytes }
    public func unpackedBytes() -> [String: Int64] {
        Dictionary(records.map { ($0.id, 2 * $0.sizeBytes) }) { first, _ in first }
    }

    /// Lists a layer with two files, and a second layer that changes one of them.
    public func files(of name: String, platform: APIImagePlatform?) throws -> ArchiveBody {
        let record = try inspect(name, platform: platform)
        return Self.stream(
            """
            image\t\(record.id)\t\(record.tags.joined(separator: " "))
            layer\tsha256:1\tADD rootfs.tar /
            d\t755\t0\t0\t0\tetc
            f\t644\t0\t0\t1000000\tetc/hosts
            f\t755\t0\t0\t3000000\tbin/serve
            layer\tsha256:2\tRUN chmod 600 /etc/hosts
            f\t600\t0\t0\t1000000\tetc/hosts
            end

            """)
    }

    public func manifest(of reference: String, credentials: APICredentials?) throws -> [UInt8] {
        if reference.hasPrefix("lost") { throw Failure(.notFound, "\(reference) is in no registry") }
        return Array(#"{"schemaVersion":2,"manifests":[]}"#.utf8)
    }

    /// Adds an image pulled by digest, as those of services are.
    public func addNameless(_ repository: String) {
        records.append(
            ImageRecord(
                id: "sha256:" + String(repeating: "f", count: 64), tags: [],
                digests: ["\(repository)@sha256:" + String(repeating: "a", count: 64)],
                created: Timestamp(nanoseconds: 1_770_000_000_000_000_000), sizeBytes: 1_000))
    }

    /// Adds an unnamed image with two layers, the larger of which is also in the build cache.
    public func addHalfCached() {
        var record = ImageRecord(id: "sha256:" + String(repeating: "9", count: 64), tags: [], sizeBytes: 1_000)
        (record.layers, record.layerSizes) = (["sha256:1", "sha256:2"], [700, 300])
        cached = ["sha256:1"]
        records.append(record)
    }

    public func layersOfCache() -> Set<String> { cached }

    public func tag(_ name: String, as reference: String) throws {
        var record = try inspect(name, platform: nil)
        records.removeAll { $0.id == record.id }
        record.tags.append(reference)
        records.append(record)
    }

    public func authenticate(_ credentials: APICredentials) throws {
        guard credentials.password == "right" else { throw Failure(.unauthenticated, "wrong password") }
    }

    public func describe(_ reference: String, credentials: APICredentials?) async throws -> ResolvedImage {
        var image = try await resolveDigest(reference, credentials: credentials)
        (image.mediaType, image.sizeBytes) = ("application/vnd.oci.image.index.v1+json", 1_234)
        image.platforms.append(APIImagePlatform(architecture: "arm", variant: "v7"))
        return image
    }

    public func resolveDigest(_ reference: String, credentials: APICredentials?) async throws -> ResolvedImage {
        lookups.append((reference, credentials?.username))
        while isHeld { try await Task.sleep(for: .milliseconds(20)) }
        if credentials?.password == "expired" { throw Failure(.unauthenticated, "\(reference): access is refused") }
        if reference.hasPrefix("lost") { throw Failure(.notFound, "\(reference) is in no registry") }
        if reference.hasPrefix("away") || silent.contains(where: { reference.hasPrefix($0 + "/") }) {
            throw Failure(.unavailable, "\(reference): its registry does not answer")
        }
        return ResolvedImage(
            digest: moved[reference] ?? "sha256:" + String(repeating: "d", count: 64),
            platforms: [APIImagePlatform(architecture: "amd64")])
    }

    /// Simulates a push of another image under the name.
    public func move(_ reference: String, toDigestOf digit: Character) {
        moved[reference] = "sha256:" + String(repeating: digit, count: 64)
    }

    /// While `isHeld` is true, registry lookups block.
    public func hold(_ isHeld: Bool) { self.isHeld = isHeld }
    public func silence(_ registry: String) { silent.insert(registry) }
}

public actor FakeVolumes: VolumePort {
    private var volumes: [String: VolumeRecord] = [:]
    private var whenListed: (@Sendable () -> Void)?

    public init() {}

    /// `body` may block its thread.
    public func whenListed(_ body: @escaping @Sendable () -> Void) { whenListed = body }

    /// Marks the volume as used by a container.
    public func use(_ name: String) { volumes[name]?.users += 1 }

    /// Marks the volume as once used by a task.
    public func noteTask(in name: String) { volumes[name]?.wasUsedByTask = true }

    public func list() -> (volumes: [VolumeRecord], warnings: [String]) {
        whenListed?()
        return (volumes.values.sorted { $0.name < $1.name }, [])
    }

    public func inspect(_ name: String) throws -> VolumeRecord {
        guard let volume = volumes[name] else { throw Failure(.notFound, "get \(name): no such volume") }
        return volume
    }

    public func create(_ name: String, _ definition: VolumeDefinition) throws -> VolumeRecord {
        try definition.check()
        let name = name.isEmpty ? "unnamed-\(volumes.count)" : name
        if let volume = volumes[name] { return volume }
        let volume = VolumeRecord(
            name: name, definition: definition, mountpoint: "/var/lib/swarm/volumes/\(name)/_data",
            created: Timestamp(nanoseconds: 1_780_000_000_000_000_000))
        volumes[name] = volume
        return volume
    }

    public func remove(_ name: String, force: Bool) throws {
        let volume = try inspect(name)
        guard volume.users == 0 else { throw Failure(.conflict, "remove \(name): volume is in use by web.1") }
        volumes[name] = nil
    }

    public func size(of volume: VolumeRecord) -> Int64 { 100 }
    public func drivers() -> [String] { ["local", "nas"] }
}

public struct FakeNode: NodePort {
    private let check: Docker.NetworkCheck

    public init(check: Docker.NetworkCheck = .init(NodeID: "", Hostname: "n1", Differences: [])) {
        self.check = check
    }

    public func dockerContent() -> Docker.DaemonContent? { nil }

    public func networkCheck() -> Docker.NetworkCheck { check }

    /// One line, which repeats the arguments.
    public func accessLog(host: HostName?, tail: Int?, follow: Bool) -> AsyncThrowingStream<[UInt8], any Error> {
        AsyncThrowingStream { lines in
            lines.yield(Array("\(host?.description ?? "any") \(tail ?? -1) \(follow)\n".utf8))
            lines.finish()
        }
    }

    public func facts() -> NodeFacts {
        var facts = NodeFacts(
            hostname: "n1", cpus: 2, memoryBytes: 4 << 30, kernelVersion: "6.1.0",
            operatingSystem: "Debian GNU/Linux 12 (bookworm)", engineVersion: "0.1.0",
            labels: ["zone": "eu", "rack": "7"])
        facts.engineID = "e1"
        return facts
    }

    public func containers() -> [ContainerRecord] {
        [ContainerRecord(id: String(repeating: "a", count: 64), name: "web.1.x", image: "web:1", isRunning: true)]
    }
}
