import Access
import ClusterModel
import Dockerfile
import EngineCore
import EnginePorts
public import ImageAPI
import LinuxSystem
import Primitives
import Synchronization

/// The builders of deployers. A gRPC call does not tell whose connection it came by, so each deployer has a server of
/// its own, with its own sessions and builds.
final class DeployerBuilders: Sendable {
    /// Beyond this number, the builder that was asked for least recently is stopped.
    private static let limit = 128

    /// The API of the deployer's newest connection, whose origin refusals are recorded with.
    private final class Newest: Sendable {
        let stored: Mutex<ImageAPI>
        init(_ api: ImageAPI) { stored = Mutex(api) }
        var api: ImageAPI { stored.withLock { $0 } }
    }

    private struct Builds: BuildPort {
        let newest: Newest
        private var port: any BuildPort { newest.api.callersBuilds }

        func prepare(_ order: BuildOrder, _ body: UploadBody) async throws -> any ReadyBuild {
            try await port.prepare(order, body)
        }
        func files(of image: String) async throws -> ArchiveBody { try await port.files(of: image) }
        func cacheRecords() async throws -> [BuildCacheRecord] { try await port.cacheRecords() }
        func diskFreeBytes() async throws -> Int64 { try await port.diskFreeBytes() }
        func pruneCache(
            _ isWanted: @escaping @Sendable (BuildCacheRecord) -> Bool
        ) async throws -> (ids: [String], bytes: Int64) { try await port.pruneCache(isWanted) }
    }

    private struct Builder {
        var name: String
        var rights: Rights
        /// Names the builder's directory.
        var number: Int
        var newest: Newest
        var server: BuildKitServer
        var run: Task<Void, Never>
    }

    /// Ordered by last use.
    private let builders = Mutex<[Builder]>([])

    func server(for api: ImageAPI, beside main: BuildKitServer) -> BuildKitServer {
        let (name, rights) = (api.caller.author.name, api.caller.rights)
        return builders.withLock { builders in
            if let index = builders.firstIndex(where: { $0.name == name && $0.rights == rights }) {
                let builder = builders.remove(at: index)
                builder.newest.stored.withLock { $0 = api }
                builders.append(builder)
                return builder.server
            }
            let oldest = builders.count >= Self.limit ? builders.removeFirst() : nil
            oldest?.run.cancel()
            let taken = Set(builders.map(\.number) + [oldest?.number].compactMap(\.self))
            let number = (0...Self.limit).first { !taken.contains($0) } ?? 0
            let newest = Newest(api)
            let server = BuildKitServer(
                builds: Builds(newest: newest), images: main.images, networks: main.networks,
                folder: "\(main.folder)/\(number)", passing: main.passing
            ) { try await newest.api.push($0, progress: $1) }
            // A builder that has failed is started anew by the next request.
            let run = Task { [self] in
                do { try await server.run() } catch { server.fault.withLock { $0 = error } }
                self.builders.withLock { $0.removeAll { $0.server === server } }
            }
            builders.append(
                Builder(name: name, rights: rights, number: number, newest: newest, server: server, run: run))
            return server
        }
    }

    func stop() { for builder in builders.withLock({ $0 }) { builder.run.cancel() } }
}

extension BuildKitServer {
    public func serving(_ api: ImageAPI) async throws -> any BuildKitPort {
        let server = deployers.server(for: api, beside: self)
        do {
            try await server.listening.value(
                within: BuildKitLimits.relatedCallTimeout,
                orSay: "the builder of \(api.caller.author.name) has not started")
        } catch { throw server.fault.withLock { $0 } ?? error }
        return server
    }
}
