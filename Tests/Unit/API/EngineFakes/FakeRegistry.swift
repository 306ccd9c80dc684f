import Crypto
public import EnginePorts
import Foundation
import NIOCore
import Primitives

/// Blobs and manifests in memory.
public actor FakeRegistry: RegistryPort {
    private var blobs: [String: [UInt8]] = [:]
    private var manifests: [String: (manifest: StoredManifest, parts: [String], repositories: Set<String>)] = [:]
    /// The images passed to `share`, in order.
    public private(set) var shared: [String] = []
    /// If true, no other manager gets a copy in time.
    private var isAlone = false

    public init() {}

    public func loseManagers() { isAlone = true }

    public func managers() -> [String] { ["10.1.0.1:2377"] }

    public func size(ofBlob digest: String) -> Int64? { blobs[digest].map { Int64($0.count) } }

    public func read(_ digest: String, at offset: Int64) throws -> ArchiveBody {
        guard let blob = blobs[digest] else { throw Failure(.notFound, "no blob \(digest)") }
        // Return the blob in pieces, as a disk read would.
        let (first, rest) = (blob[Int(offset)...].prefix(7), blob[Int(offset)...].dropFirst(7))
        return AsyncThrowingStream<ByteBuffer, any Error> { continuation in
            for piece in [first, rest] where !piece.isEmpty { continuation.yield(ByteBuffer(bytes: piece)) }
            continuation.finish()
        }
    }

    public func beginBlob() -> any BlobReceiver { Receiver(registry: self) }

    public func removeBlob(_ digest: String) -> Bool {
        guard !manifests.values.contains(where: { $0.parts.contains(digest) }) else { return false }
        blobs[digest] = nil
        return true
    }

    public func manifest(_ digest: String, of repository: String, isListed: Bool) -> StoredManifest? {
        manifests[digest].flatMap { isListed || $0.repositories.contains(repository) ? $0.manifest : nil }
    }

    public func addManifest(_ manifest: StoredManifest, parts: [String], to repository: String) {
        let digest = Self.digest(manifest.bytes)
        let repositories = manifests[digest]?.repositories ?? []
        manifests[digest] = (manifest, parts, repositories.union([repository]))
        blobs[digest] = manifest.bytes
    }

    public func removeManifest(_ digest: String, of repository: String) {
        manifests[digest] = nil
        blobs[digest] = nil
    }

    public func share(_ name: String, digest: String, within time: Duration) -> Bool {
        shared.append("\(name)@\(digest)")
        return !isAlone
    }

    public func prune(all: Bool) {}

    fileprivate func add(_ bytes: [UInt8], expecting digest: String) throws {
        guard Self.digest(bytes) == digest else {
            throw Failure(.dataLoss, "\(bytes.count) bytes have another digest than \(digest)")
        }
        blobs[digest] = bytes
    }

    public static func digest(_ bytes: [UInt8]) -> String {
        "sha256:" + Hexadecimal.text(of: SHA256.hash(data: bytes))
    }

    private actor Receiver: BlobReceiver {
        private let registry: FakeRegistry
        private var bytes: [UInt8] = []

        init(registry: FakeRegistry) { self.registry = registry }

        func append(_ piece: ByteBuffer) { bytes += piece.readableBytesView }
        func finish(expecting digest: String) async throws { try await registry.add(bytes, expecting: digest) }
    }
}
