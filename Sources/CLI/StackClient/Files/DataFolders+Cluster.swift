import ClusterModel
package import Compose
import DockerSchema
import FoundationEssentials
import Glibc
package import SwarmClient

extension DataFolders {
    /// The number of paths in one request, whose URL must stay short.
    private static let pathsAtOnce = 32
    /// The start of a file that tells text from binary data, as in git.
    private static let sampleBytes = 8000

    /// Asks the cluster, and looks at the sources of the plan's relative binds.
    package init(for plan: StackPlan, _ engine: EngineClient) async throws {
        self.init()
        let binds = plan.services.flatMap(\.relativeBinds)
        guard !binds.isEmpty || plan.services.contains(where: { !$0.createdBinds.isEmpty }) else { return }
        isRemote = if case .socket = engine.endpoint { false } else { true }
        let checkout = try plan.isFromKeptFiles ? nil : plan.checkout.map { try Checkout($0) }
        for bind in binds {
            sources[bind.path] = plan.isFromKeptFiles ? bind.keptSource : Self.source(at: bind.path, in: checkout)
        }
        let services = try await engine.services(ofStack: plan.name)
        for service in services where !service.isPreDeploy {
            running[service.Spec.Name ?? ""] = (service.Spec.TaskTemplate?.ContainerSpec?.Mounts ?? []).compactMap {
                if $0.mountType == "tmpfs" { return nil }
                let source = $0.mountType == "image" ? .image($0.dataSource) : Self.store($0.dataSource)
                var mount = Mount(source: source, target: $0.dataTarget)
                mount.subpath = $0.VolumeOptions?.Subpath ?? ""
                return mount
            }
        }
        let (route, stack) = (["swarm", "volumes", "folders"], ("stack", plan.name))
        do {
            let records = try await engine.get(route, [stack], as: Docker.StackFolders.self).Records
            recorded = Dictionary(grouping: records, by: \.Service).mapValues {
                $0.map { Mount(source: Self.store($0.Path ?? $0.Volume ?? ""), target: $0.Target) }
            }
            for record in records {
                guard let path = record.Path else { continue }
                holders[path, default: []].insert(record.Node)
                if record.Created { created.insert(path) }
            }
        } catch let failure as CommandFailure where failure.httpStatus == 404 || failure.httpStatus == 403 {
            // Older managers have no records, and viewers do not get them.
            return
        }
        if !binds.isEmpty { volumes = Set(try await engine.clusterVolumes(.stored).Volumes.map(\.Name)) }
        let paths = openPaths(in: plan)
        for start in stride(from: 0, to: paths.count, by: Self.pathsAtOnce) {
            let part = try DockerJSON.text(Array(paths[start...].prefix(Self.pathsAtOnce)))
            let answers = try await engine.get(route, [stack, ("paths", part)], as: Docker.StackFolders.self).Paths
            for answer in answers where answer.Unanswered.isEmpty && answer.Nodes == answer.Empty {
                if answer.Nodes.isEmpty { absent.insert(answer.Path) } else { empty.insert(answer.Path) }
            }
        }
    }

    /// - Parameter name: a path, or a volume's name.
    private static func store(_ name: String) -> Mount.Source {
        name.hasPrefix("/")
            ? .bind(path: name, propagation: .rprivate, createsSource: false)
            : .volume(name: name, copiesImageContent: true)
    }

    /// Whether the path is a regular file that begins with text.
    package static func isText(at path: String) -> Bool {
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG,
            let sample = try? ChunkReader(path: path).read(upTo: sampleBytes)
        else { return false }
        return !sample.isEmpty && !sample.contains(0)
    }

    /// A source that cannot be read counts as one with content.
    static func source(at path: String, in checkout: Checkout?) -> Source {
        let real: String
        do throws(UnreadableFile) { real = try checkout.resolve(path) } catch {
            return error == .isMissing ? .missing : .file
        }
        var isFolder = false
        guard FileManager.default.fileExists(atPath: real, isDirectory: &isFolder) else { return .missing }
        guard isFolder else { return .file }
        let names = try? FileManager.default.contentsOfDirectory(atPath: real)
        return names?.allSatisfy(PathState.placeholders.contains) == true ? .emptyFolder : .folder
    }
}
