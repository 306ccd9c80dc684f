import AccessSchema
import ClusterModel
package import Compose
import DockerSchema
package import SwarmClient

extension EngineClient {
    /// A stack that keeps the files of its last deployment, and the facts that are stored with them.
    package struct KnownStack: Sendable {
        package var name: String
        package var hasServices: Bool
        package var origin: StackOrigin
    }

    /// Lists only the stacks whose files the user may read.
    ///
    /// - Parameter name: nil for all stacks.
    package func origins(ofStack name: String?) async throws -> [KnownStack] {
        let views: [StackOriginView]
        do {
            views = try await get(["stacks", "origins"], name.map { [("stack", $0)] } ?? [])
        } catch let failure as CommandFailure where failure.isForbidden {
            return []
        } catch let failure as CommandFailure where failure.isUnknownRoute {
            // For 0.9.0: its daemon lacks the route. Each deployment asks for it before any change, so the error stops
            // one under an older daemon, which would silently drop settings such as `pre_start`.
            let daemon: Docker.VersionInfo = try await get(["version"])
            guard let version = EngineVersion(daemon.Version), version >= .lastRelease else { throw failure }
            return []
        }
        var stacks: [KnownStack] = []
        for view in views {
            var origin: StackOrigin? = try? DockerJSON.decode(StackOrigin.self, from: DockerJSON.encode(view.Origin))
            // The audit log records each reading of files, so those of 0.9.0 are read only for a named stack.
            if origin == nil, name != nil, let files = try await keptFiles(ofStack: view.Stack).Files {
                origin = (try? KeptProject(files)).map(StackOrigin.init(of:))
            }
            guard var origin else { continue }
            for index in origin.folders.indices where view.Foreign { origin.folders[index].isForeign = true }
            stacks.append(KnownStack(name: view.Stack, hasServices: view.HasServices, origin: origin))
        }
        return stacks
    }
}
