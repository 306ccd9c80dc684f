import AsyncHTTPClient
import ClusterModel
package import Compose
import DockerSchema
import FoundationEssentials
import Glibc
import NIOHTTP1
import Primitives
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
        let checkout = try plan.checkout.map { try Checkout($0) }
        for bind in binds { sources[bind.path] = Self.source(at: bind.path, in: checkout) }
        let services = try await engine.get(
            ["services"], try EngineClient.filters([EngineClient.stackFilter(plan.name)]), as: [Docker.Service].self)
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

extension StackDeployment {
    /// Applies ``DataFolders`` to the plan, once.
    mutating func placeFolders() async throws {
        guard folderRefusals == nil else { return }
        var folders = try await DataFolders(for: plan, engine)
        folders.startsEmpty = policy.overrides.newVolumes
        var hints: [ComposeWarning] = []
        // A commit that would replace data is held instead.
        if plan.shipsFiles, plan.checkout == nil, !folders.sources.isEmpty {
            let tasks = try await tasksWithBinds(folders)
            // The managers' records lack some paths, such as those in `/etc`.
            let used = Set(folders.holders.keys).union(tasks.flatMap(\.writableBinds).map(\.dataSource))
            let texts = used.isEmpty ? [] : try await unwrittenTexts(folders, tasks)
            hints = folders.keepLiveBinds(in: &plan, used: used, textFiles: texts)
        }
        hints += folders.chooseVolumes(in: &plan)
        engine.output.warn(of: hints)
        let (refusals, notices) = folders.markBinds(in: &plan)
        notices.forEach(engine.output.warning)
        (folderRefusals, knownFolders) = (refusals, folders.recorded == nil ? nil : Set(folders.holders.keys))
        plan.labelGroups()
    }

    private func tasksWithBinds(_ folders: DataFolders) async throws -> [Docker.Task] {
        let names = folders.running.filter { $0.value.contains { $0.boundPath != nil } }.keys.sorted()
        if names.isEmpty { return [] }
        let filters = try EngineClient.filters(names.map { ("service", $0) })
        return try await engine.get(["tasks"], filters, as: [Docker.Task].self).filter { $0.Status.State == "running" }
    }

    /// The text files among the sources that are known to be unchanged on the nodes since the stack's creation.
    private func unwrittenTexts(_ folders: DataFolders, _ tasks: [Docker.Task]) async throws -> Set<String> {
        let texts = folders.sources.keys.filter(DataFolders.isText)
        if texts.isEmpty { return [] }
        let services = try await engine.get(
            ["services"], try EngineClient.filters([EngineClient.stackFilter(plan.name)]), as: [Docker.Service].self)
        guard let creation = services.compactMap({ Timestamp(rfc3339: $0.CreatedAt) }).min() else { return [] }
        var isOld: [String: Bool] = [:]
        for path in texts where !folders.isRemote {
            var status = stat()
            isOld[path] = stat(path, &status) == 0 && Duration(status.st_mtim) <= creation - Timestamp.zero
        }
        for task in tasks {
            let name = services.first { $0.ID == task.ServiceID }?.Spec.Name
            for bind in servicePlan(name ?? "")?.relativeBinds ?? [] where texts.contains(bind.path) {
                guard isOld[bind.path] != false, plan.ships(bind),
                    task.writableBinds.contains(where: { $0.dataTarget == bind.target })
                else { continue }
                isOld[bind.path] = await modification(of: bind.target, in: task).map { $0 <= creation } ?? false
            }
        }
        return Set(texts.filter { isOld[$0] == true })
    }

    /// - Returns: nil if the task's node does not tell.
    private func modification(of path: String, in task: Docker.Task) async -> Timestamp? {
        guard let answer = try? await engine.answer("HEAD", ["containers", task.ID, "archive"], [("path", path)]),
            let bytes = answer.headers.first(name: "X-Docker-Container-Path-Stat").flatMap(DockerJSON.bytes(base64:)),
            let status = try? DockerJSON.decode(Docker.PathStatus.self, answer: bytes)
        else { return nil }
        return Timestamp(rfc3339: status.mtime)
    }

    /// Names the folders that were created since ``placeFolders()``, and the new ones that a recovery kit lacks.
    func reportCreatedFolders() async {
        let mayCreate = knownFolders != nil && plan.services.contains { !$0.spec.createdBindTargets.isEmpty }
        let changed = plan.services.map(\.spec).filter { attempted.contains($0.name) }
        let added = Set(changed.flatMap(\.task.container.mounts).compactMap { $0.dataPath?.plainPath })
            .subtracting(knownFolders ?? [])
        guard mayCreate || !added.isEmpty else { return }
        do {
            let all = try await engine.get(
                ["swarm", "volumes", "folders"], [("stack", plan.name), ("unsaved", "\(!added.isEmpty)")],
                as: Docker.StackFolders.self)
            let new = all.Records.filter { mayCreate && $0.Created && knownFolders?.contains($0.Path ?? "") == false }
            for line in Set(new.map { "Created folder \($0.Path ?? "") on node \($0.Node)" }).sorted() { say(line) }
            for path in added.sorted() { if let hint = all.Unsaved?[path] { engine.output.warning(hint) } }
        } catch let failure as CommandFailure where !mayCreate && [403, 404].contains(failure.httpStatus) {
            // Older managers have neither records nor a kit.
        } catch { engine.output.warning("cannot list the stack's folders: \(error)") }
    }
}

extension Docker.Task {
    fileprivate var writableBinds: [Docker.Mount] {
        (Spec.ContainerSpec?.Mounts ?? []).filter { $0.mountType == "bind" && $0.ReadOnly != true }
    }
}
