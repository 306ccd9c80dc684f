import FoundationEssentials
import Glibc
import LinuxSystem
import Primitives

/// An intent record for the files that a pull puts in place without waiting for them to be synced.
///
/// The record is written durably first, and removed once all files are synced. After a power loss the recorded files
/// may be corrupt, so they are removed and the image is pulled again. Within the same boot they are intact even if this
/// process crashed, and an image that is missing from the index is added to it.
struct Arrival: Codable, Hashable, Sendable {
    static let version = 1

    private var version = Arrival.version
    /// The boot id of the kernel that received the writes.
    var boot: String
    var image: StoredImage
    /// The reference that was pulled, and the digest that its registry resolved it to.
    var reference: String
    var target: ContentDigest
    /// The blobs and layers that were not in the store before.
    var blobs: Set<ContentDigest>
    var layers: Set<ContentDigest>

    init(
        boot: String, image: StoredImage, reference: ImageReference, target: ContentDigest, blobs: Set<ContentDigest>,
        layers: Set<ContentDigest>
    ) {
        self.boot = boot
        self.image = image
        self.reference = reference.description
        self.target = target
        self.blobs = blobs
        self.layers = layers
    }

    /// Whether the image needs any blob or layer of this arrival.
    func concerns(_ image: StoredImage) -> Bool {
        !blobs.isDisjoint(with: image.blobs) || !layers.isDisjoint(with: image.diffIDs)
    }

    /// The running kernel's boot id. If it is unavailable, each run of this program counts as a new boot.
    static let currentBoot: String = {
        let text = try? File.readText("/proc/sys/kernel/random/boot_id").split(separator: "\n").joined()
        return text ?? "unknown-\(UInt64.random(in: 0 ... .max))"
    }()
}

/// Stores arrival records as `arrivals/NAME`, one file each. Every method blocks.
struct ArrivalFolder: Sendable {
    private let folder: String
    private static let unfinished = ".new"

    init(folder: String) throws(FileError) {
        self.folder = folder + "/arrivals"
        try Files.makeFolder(self.folder)
    }

    func write(_ arrival: Arrival, as name: String) throws {
        try Files.replace(name, in: folder, with: canonicalJSON(arrival))
    }

    func all() throws -> [String: Arrival] {
        var found: [String: Arrival] = [:]
        for name in try Files.names(in: folder) {
            let path = folder + "/" + name
            if name.hasSuffix(Self.unfinished) {
                // The record was never completed, so no files were put in place.
                try Files.removeTree(path)
                continue
            }
            let bytes = try OpenFile(path, O_RDONLY).readAll(limit: ImageStoreLimits.maximumIndexFileBytes, path: path)
            found[name] = try Self.decode(bytes, path)
        }
        return found
    }

    private static func decode(_ bytes: [UInt8], _ path: String) throws(Failure) -> Arrival {
        struct Probe: Decodable { var version: Int }
        let data = Data(bytes)
        do {
            let version = try JSONDecoder().decode(Probe.self, from: data).version
            guard version == Arrival.version else {
                throw Failure(
                    .failedPrecondition,
                    "\(path) has version \(version), this program reads \(Arrival.version): it was written by another release"
                )
            }
            return try JSONDecoder().decode(Arrival.self, from: data)
        } catch let failure as Failure {
            throw failure
        } catch {
            throw Failure(
                .dataLoss, "\(path) is damaged: remove it, and pull the latest images again",
                cause: DecodeProblem(error))
        }
    }

    /// Removes the records durably, because files that are still recorded after a power loss are treated as corrupt.
    func remove(_ names: [String]) throws(FileError) {
        for name in names { try Files.removeTree(folder + "/" + name) }
        if !names.isEmpty { try Files.syncFolder(folder) }
    }
}

extension StoredImage {
    var blobs: [ContentDigest] { [manifest.digest, config.digest] + layers.map(\.digest) + (innerIndexes ?? []) }
}
