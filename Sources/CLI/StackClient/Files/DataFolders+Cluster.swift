import AccessSchema
import ClusterModel
package import Compose
import DockerSchema
import FoundationEssentials
import Glibc
import NodeExchange
package import SwarmClient

extension DataFolders {
    /// The start of a file that tells text from binary data, as in git.
    private static let sampleBytes = 8000
    /// The size of an empty directory on ext4. Other file systems may keep a small file in as much.
    private static let emptyFolderBytes: Int64 = 4096

    /// Asks the cluster, and looks at the sources of the plan's relative binds.
    package init(for plan: StackPlan, _ engine: EngineClient) async throws {
        self.init()
        let binds = plan.services.flatMap(\.relativeBinds)
        let hasFolders = !binds.isEmpty || !plan.folderPairs.isEmpty
        guard hasFolders || plan.services.contains(where: { !$0.createdBinds.isEmpty }) else { return }
        pairs = plan.formerFolderPairs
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
        } catch let failure as CommandFailure where failure.isForbidden {
            // Viewers do not get the records.
            return
        }
        if hasFolders { volumes = Set(try await engine.clusterVolumes(.stored).Volumes.map(\.Name)) }
        // A plan from kept files has their pairs already, unless it begins a removed stack anew.
        if !plan.isFromKeptFiles || running.isEmpty, needsPairs(for: plan) {
            try await addKeptPairs(ofStack: plan.name, engine)
        }
        let answers: [Docker.StackFolders.Presence] = try await engine.presence(
            of: openPaths(in: plan), forStack: plan.name)
        for answer in answers where answer.Unanswered.isEmpty && answer.Nodes == answer.Empty {
            if answer.Nodes.isEmpty { absent.insert(answer.Path) } else { empty.insert(answer.Path) }
        }
    }

    private mutating func addKeptPairs(ofStack name: String, _ engine: EngineClient) async throws {
        do {
            let view = try await engine.keptFiles(ofStack: name)
            // Files of a newer format must not stop a deployment from a folder.
            guard !view.Outdated, let project = try? view.Files.map({ try KeptProject($0) }) else { return }
            pairs = project.folderPairs + (pairs ?? [])
        } catch let failure as CommandFailure where failure.isForbidden {
            return
        }
    }

    /// Measures which of the replaced volumes have data that no service would mount any more.
    func losses(among replaced: [ReplacedFolder], inStack stack: String, _ engine: EngineClient) async throws
        -> [DeploymentLoss]
    {
        let open = replaced.filter { !$0.staysMounted }
        let names = volumes.intersection(open.flatMap { [$0.former.volume, $0.home?.volume ?? ""] })
        if names.isEmpty { return [] }
        let filters = try EngineClient.filters(names.sorted().map { ("name", $0) })
        let copies = try await engine.clusterVolumes(.size, filters).Volumes
        let slots = try await engine.slotVolumes()
        // The size counts too, because a node reports a first write only after a moment.
        let small = names.subtracting(slots.filter(\.Written).map(\.Volume)).filter { name in
            copies.allSatisfy { $0.Name != name || $0.Size ?? .max <= Self.emptyFolderBytes }
        }
        let unwritten = small.intersection(slots.map(\.Volume))
        return open.filter { losesData($0, unwritten: unwritten, mayBeEmpty: small) }.map {
            DeploymentLoss(summary: $0.summary, remedy: $0.remedy(inStack: stack), consent: .newVolumes)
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
