import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
import SwarmClient

/// The volumes that get a new writer when a stack's services change, as when a service is renamed. A deployment knows
/// which services have left its files, so it can refuse more cases than the managers' `VolumeRivals` find, and earlier.
struct VolumeSuccession {
    /// A volume that a service outside the wanted ones shares with a new writer.
    struct Handover {
        var volume: String
        var former: Docker.Service
        var successor: String
        /// Whether the successor may be the former service by another name.
        var mayBeRenaming: Bool

        var formerName: String { former.Spec.Name ?? former.ID }
    }

    let stack: String
    /// Ordered by the former service, then by volume.
    private(set) var handovers: [Handover] = []
    /// The volumes that a wanted service can write to and could not before.
    private(set) var gained: Set<String> = []
    /// The sorted names of the services that keep a volume, also under a new name, and get another image.
    let changedImages: [String]
    private let wantedNames: Set<String>

    /// - Parameters:
    ///   - services: the stack's current services.
    ///   - wanted: the specs of the files, or of a revision.
    init(of stack: String, from services: [Docker.Service], to wanted: [Docker.ServiceSpec]) {
        self.stack = stack
        let names = Set(wanted.compactMap(\.Name))
        wantedNames = names
        let running: [String?: Docker.ServiceSpec] = services.map(\.Spec).byName
        let leftOut: [Docker.Service] = services.filter { !names.contains($0.Spec.Name ?? "") && !$0.isPreDeploy }
        changedImages = wanted.filter { spec in
            guard let new = spec.TaskTemplate else { return false }
            let own: Docker.ServiceSpec? = running[spec.Name]
            let formers: [Docker.ServiceSpec] = own.map { [$0] } ?? leftOut.map(\.Spec)
            return formers.contains { former in
                guard let old = former.TaskTemplate, old.ContainerSpec?.Image != new.ContainerSpec?.Image else {
                    return false
                }
                return old.writableVolumes.intersection(new.writableVolumes).contains { volume in
                    own != nil || VolumeWriter(spec, of: volume).resembles(VolumeWriter(former, of: volume))
                }
            }
        }.compactMap(\.Name).sorted()
        var gains: [(volume: String, service: String, writer: VolumeWriter)] = []
        for spec in wanted {
            let had = running[spec.Name]?.TaskTemplate?.writableVolumes ?? []
            let has = spec.TaskTemplate?.writableVolumes ?? []
            for volume in has.subtracting(had) {
                gains.append((volume, spec.Name ?? "", VolumeWriter(spec, of: volume)))
            }
        }
        gains.sort { ($0.volume, $0.service) < ($1.volume, $1.service) }
        gained = Set(gains.map { $0.volume })
        let isNextVersion = services.contains { names.contains($0.Spec.Name ?? "") }
        for former in leftOut {
            let volumes = former.Spec.TaskTemplate?.writableVolumes ?? []
            for gain in gains where volumes.contains(gain.volume) {
                let mayBeSame =
                    SecondWriter.verdict(
                        for: gain.writer, beside: VolumeWriter(former.Spec, of: gain.volume),
                        .leftOut(isNextVersion: isNextVersion)) == .isRefused
                handovers.append(
                    Handover(volume: gain.volume, former: former, successor: gain.service, mayBeRenaming: mayBeSame))
            }
        }
    }

    init(_ plan: StackPlan, _ objects: StackObjects) {
        let wanted = plan.services.map { Docker.ServiceSpec($0.spec) }
        self.init(of: plan.name, from: objects.services(of: plan.name), to: wanted)
    }

    /// The handovers whose former service runs, or will run again by itself.
    func conflicts(_ engine: EngineClient) async throws -> [Handover] {
        if handovers.isEmpty { return [] }
        let snapshot = try await StackSnapshot(at: stack, engine)
        return handovers.filter { $0.former.mayRun(tasks: snapshot.tasks(of: $0.former).all) }
    }

    /// Waits until no task of a removed or left-over service writes to a volume that gets a new writer. A rollback
    /// waits even with `--detach`, because the new writer must not start earlier.
    ///
    /// - Throws: ``CommandFailure`` if a task still runs after `--timeout`.
    func awaitFormerWriters(_ engine: EngineClient, _ wait: Waiting) async throws {
        if gained.isEmpty { return }
        let start = ContinuousClock.now
        let limit = wait.limit
        var printer = ProgressPrinter(isQuiet: wait.quiet, to: engine.output)
        defer { printer.end() }
        while let writer = try await formerWriter(engine, except: []) {
            if writer.isNodeDown {
                printer.end()
                return engine.output.warning(writer.warning)
            }
            printer.show(writer.progress, problems: [])
            if let limit, ContinuousClock.now - start >= limit {
                throw CommandFailure(writer.failure(after: limit), status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }

    /// - Parameter sharers: IDs of the services that keep writing.
    func formerWriter(_ engine: EngineClient, except sharers: Set<String>) async throws -> OutgoingWriter? {
        let tasks = try await formerWriters(engine).filter { !sharers.contains($0.ServiceID ?? "") }
        if tasks.isEmpty { return nil }
        let nodes = try await engine.get(["nodes"], as: [Docker.Node].self)
        let down = Set(nodes.filter { $0.Status.State == "down" }.map(\.ID))
        let task = tasks.first(where: { !down.contains($0.NodeID ?? "") }) ?? tasks[0]
        let volumes = task.Spec.writableVolumes.intersection(gained).sorted()
        let isDown = down.contains(task.NodeID ?? "")
        return OutgoingWriter(task: task.place, volumes: volumes, isNodeDown: isDown)
    }

    private func formerWriters(_ engine: EngineClient) async throws -> [Docker.Task] {
        // The tasks of removed services are recognized by their containers' label.
        let all = try await engine.get(["tasks"], as: [Docker.Task].self)
        let writers = all.filter { task in
            guard !task.hasEnded, task.Spec.ContainerSpec?.Labels?[StackLabels.namespace] == stack else { return false }
            return !task.Spec.writableVolumes.isDisjoint(with: gained)
        }
        if writers.isEmpty { return [] }
        // Fetched after the tasks, so that a service of a concurrent deployment does not count as removed.
        let services = try await engine.get(["services"], as: [Docker.Service].self)
        let staying = services.filter { service in
            if service.Spec.Labels?[StackLabels.namespace] != stack { return true }
            return wantedNames.contains(service.Spec.Name ?? "") || service.isPreDeploy
        }
        let ids = Set(staying.map(\.ID))
        return writers.filter { !ids.contains($0.ServiceID ?? "") }
    }
}

extension Docker.TaskSpec {
    /// The named volumes that are mounted writable, except for those whose placeholders differ between services. A
    /// writable bind counts as a volume named by its source, unless it is of the system, which many services share.
    var writableVolumes: Set<String> {
        var volumes: Set<String> = []
        for mount in ContainerSpec?.Mounts ?? [] where mount.ReadOnly != true {
            if let name = mount.storeName, WrittenStore.mayHoldData(name) { volumes.insert(name) }
        }
        return volumes
    }
}

extension Docker.Mount {
    /// A volume's name, or a bind's source in its shortest spelling; nil for other mounts.
    var storeName: String? {
        if mountType == "bind" { return Source.map { "/" + $0.pathNames.joined(separator: "/") } }
        return mountType == "volume" ? Source : nil
    }
}

extension Docker.Service {
    /// Whether the service has tasks that are meant to run, or gets some without a user's command.
    fileprivate func mayRun(tasks: [Docker.Task]) -> Bool {
        if Spec.Mode?.Replicated?.Replicas == 0 { return false }
        if isAsleep || tasks.contains(where: { !$0.hasEnded }) { return true }
        guard isJob else { return !isDoneOnce || tasks.isEmpty }
        var job = ServiceSpec(routesOf: Spec)
        job.mode = .replicatedJob(completions: 1, concurrent: 1)
        return job.schedule != nil
    }
}
