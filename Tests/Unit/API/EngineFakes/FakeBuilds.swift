public import Dockerfile
public import EnginePorts
import ImageAPI
import NIOCore
import Primitives
import Synchronization

/// Records the requested builds. The target `fail` fails like a command with a nonzero exit.
public final class FakeBuilds: BuildPort {
    private let asked = Mutex<[(order: BuildOrder, body: [UInt8])]>([])

    public init() {}

    public var orders: [BuildOrder] { asked.withLock { $0.map(\.order) } }
    public var bodies: [[UInt8]] { asked.withLock { $0.map(\.body) } }

    public static let id = "sha256:" + String(repeating: "5a", count: 32)

    public func prepare(_ order: BuildOrder, _ body: UploadBody) async throws -> any ReadyBuild {
        var bytes: [UInt8] = []
        for try await piece in body { bytes += piece.readableBytesView }
        let whole = bytes
        asked.withLock { $0.append((order, whole)) }
        return Ready(order: order)
    }

    private struct Ready: ReadyBuild {
        var order: BuildOrder

        func run(_ report: @escaping @Sendable (BuildEvent) -> Void) async throws -> (id: String, names: [String]) {
            report(.begun(step: 1, title: "[1/2] FROM scratch"))
            report(.ended(step: 1, .cached))
            report(.begun(step: 2, title: "[2/2] RUN make"))
            report(.said(step: 2, text: "made"))
            if order.options.target == "fail" {
                report(.ended(step: 2, .failed))
                throw BuildCommandFailure(exitCode: 3, description: "Dockerfile:2: it returned a non-zero code: 3")
            }
            report(.ended(step: 2, .done(milliseconds: 1_250)))
            return (FakeBuilds.id, order.options.names)
        }
    }

    public func files(of image: String) async throws -> ArchiveBody {
        throw Failure(.notFound, "No such image: \(image)")
    }

    public func cacheRecords() async throws -> [BuildCacheRecord] {
        ["a", "b"].map { id in
            BuildCacheRecord(
                id: id, kind: .step, text: "RUN \(id)", sizeBytes: 1_000, created: .zero, lastUsed: .zero, uses: 1,
                isInUse: false, isShared: id == "b")
        }
    }

    public func diskFreeBytes() -> Int64 { 5_000 }

    public func pruneCache(
        _ isWanted: @escaping @Sendable (BuildCacheRecord) -> Bool
    ) async throws -> (ids: [String], bytes: Int64) {
        let gone = try await cacheRecords().filter(isWanted)
        return (gone.map(\.id), gone.reduce(0) { $0 + $1.sizeBytes })
    }
}
