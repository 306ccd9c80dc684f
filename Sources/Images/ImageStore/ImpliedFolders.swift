import Primitives

/// The directories that a layer has only implicitly, as parents of its entries. Their attributes come from the layers
/// below. The root is never included: a container's root is that of its writable layer.
struct ImpliedFolders: Hashable, Sendable {
    /// Paths with symlinks resolved.
    private var paths: Set<[UInt8]> = []
    private var bytes = 0
    private let bytesMax: Int

    private static let separator = UInt8(ascii: "/")

    init(bytesMax: Int) {
        self.bytesMax = bytesMax
    }

    private static func joined(_ path: [[UInt8]]) -> [UInt8] { Array(path.joined(separator: [separator])) }

    mutating func insert(_ path: [[UInt8]]) throws(Failure) {
        let path = Self.joined(path)
        guard paths.insert(path).inserted else { return }
        bytes += path.count
        guard bytes <= bytesMax else {
            throw Failure(.resourceExhausted, "the names of the archive's folders take more than \(bytesMax) bytes")
        }
    }

    mutating func remove(_ path: [[UInt8]]) {
        if let path = paths.remove(Self.joined(path)) { bytes -= path.count }
    }

    func contains(_ path: [[UInt8]]) -> Bool { paths.contains(Self.joined(path)) }

    /// - Parameter joined: the components joined by slashes.
    func contains(joined path: [UInt8]) -> Bool { paths.contains(path) }

    /// Parents come before their children.
    var sorted: [[[UInt8]]] {
        paths.sorted { $0.lexicographicallyPrecedes($1) }.map { $0.split(separator: Self.separator).map(Array.init) }
    }

    // MARK: File format: null-terminated paths

    var encoded: [UInt8] { paths.sorted { $0.lexicographicallyPrecedes($1) }.flatMap { $0 + [0] } }

    init(decoding bytes: [UInt8], bytesMax: Int) {
        self.init(bytesMax: bytesMax)
        paths = Set(bytes.split(separator: 0).map(Array.init))
        self.bytes = paths.reduce(0) { $0 + $1.count }
    }
}
