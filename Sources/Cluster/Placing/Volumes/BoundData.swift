public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// A path of one node with all that bind it, or an anonymous volume of plain containers. It has the rules of the table
/// in `docs/data/backups.md`.
private struct BoundData {
    let name: String
    let source: BoundSource?
    let isIncluded: Bool
    /// See ``KitScope/savesAbsoluteBinds``.
    let savesAbsoluteBinds: Bool
    var uses: [DataUse] = []
    var containers: [SurveyedContainer] = []
    var stack = ""
    var isCreated = false
    /// The kit has backed it up, and its containers are removed.
    var isLeft = false

    var isWritten: Bool {
        isLeft || uses.contains { $0.mount?.readOnly == false } || containers.contains { $0.written.contains(name) }
    }

    var isConfined: Bool { uses.contains(where: \.service.spec.task.isConfined) }

    /// A restore replaces a folder, so a deployer's yes counts only for one that the service can write to anyway.
    var hasYes: Bool {
        isIncluded
            || uses.contains { use in
                use.isMarked(ServiceSpec.savedBindsLabel)
                    && (use.mount?.readOnly == false || !use.service.spec.task.isConfined)
            }
    }

    /// A reader's relative bind says nothing about a folder that others write to, which may be the project's.
    var isDefaultOfService: Bool {
        let isWritten = isWritten
        return uses.contains { use in
            let spec = use.service.spec
            guard use.mount?.readOnly != isWritten else { return false }
            // Services that were last changed before 0.8.0 have no marks.
            return use.isMarked(ServiceSpec.relativeBindsLabel)
                || isInProject(spec.labels[ServiceSpec.folderLabel] ?? "")
                || isWritten && (spec.task.container.hasDatabaseFiles(at: use.target) || isDefaultIfWritten)
        }
    }

    /// Whether any writer makes it data that needs no yes. A project's own folder has its code and often its keys.
    private var isDefaultIfWritten: Bool {
        guard savesAbsoluteBinds, CoveredData.mayHoldData(name) else { return false }
        let projects: [String] =
            uses.compactMap { $0.service.spec.labels[ServiceSpec.folderLabel] } + containers.map(\.project)
        return !projects.contains { ($0 + "/").hasPrefix(name + "/") }
    }

    /// Whether it needs no yes. That lasts when a client without marks deploys the service.
    var isDefault: Bool {
        isDefaultOfService || source?.limitBytes == limitBytes || !name.hasPrefix("/")
            || containers.contains { $0.databases.contains(name) || isInProject($0.project) }
            || containers.contains { $0.written.contains(name) && !$0.isRemovedAtEnd } && isDefaultIfWritten
    }

    var isWanted: Bool { isLeft || hasYes || isDefault }
    var limitBytes: UInt64 { isWritten ? KitScope.automaticBytes : KitScope.sealedBytes }

    var isListed: Bool {
        if isCreated { return true }
        if uses.isEmpty, containers.isEmpty { return isLeft }
        return isWanted || isWritten && CoveredData.mayHoldData(name)
    }

    private func isInProject(_ folder: String) -> Bool {
        !folder.isEmpty && (name.hasPrefix(folder + "/") || name == folder && !isWritten)
    }

    /// - Parameter isVouched: see ``CoveredData/isVouched``.
    func cover(isAutomatic: Bool, isVouched: Bool, repositories: [String]) -> CoveredData.Cover {
        if isCreated || isLeft { return .kit }
        if source?.kind == .share { return .skipped(.share) }
        if source?.kind == .special { return .skipped(.special) }
        if repositories.contains(where: { (name + "/").hasPrefix($0 + "/") }) { return .skipped(.repository) }
        if repositories.contains(where: { $0.hasPrefix(name + "/") }) { return .open(.hasRepository) }
        guard hasYes || isDefault && isAutomatic else { return .open(.unasked) }
        guard let source, source.kind != .unknown else { return .open(.unmeasured) }
        if isWritten, source.kind == .folder, hasYes { return .kit }
        guard let bytes = source.bytes else { return .open(.unmeasured) }
        if isWritten, source.kind == .folder { return bytes > KitScope.automaticBytes ? .open(.large) : .kit }
        return isVouched ? .sealed : .open(.unasked)
    }

    /// The cover of files for which the state has no room.
    var overflow: CoveredData.Cover { source?.kind == .file ? .open(.largeFile) : hasYes ? .kit : .open(.manyFiles) }
}

extension CoveredData {
    /// Besides those of ``WrittenStore/mayHoldData(_:)``. The folders above them count too.
    private static let systemFolders = [
        "/bin", "/boot", "/lib", "/sbin", "/tmp/.X11-unix", "/usr/bin", "/usr/lib", "/usr/sbin", "/usr/share",
        "/var/lib/docker",
    ].map(\.pathNames)

    /// Whether a bind of the path may have a service's data, and not the system's files.
    public static func mayHoldData(_ path: String) -> Bool {
        let names = path.pathNames
        return WrittenStore.mayHoldData(path)
            && !systemFolders.contains { names.starts(with: $0) || $0.starts(with: names) }
    }
}

extension DataUse {
    fileprivate func isMarked(_ label: String) -> Bool { service.spec[targetsOf: label].contains(target) }
}

extension ClusterTables {
    func folderCoverage(on node: Node, _ scope: KitScope) -> [CoveredData] {
        let survey = scope.survey(of: node.id) ?? .blank
        let repositories = ((cluster?.repositories ?? []) + [cluster?.stateRepository].compactMap { $0 })
            .map { String($0.name.trimmingPrefix("local:")) }
        let all = boundData(on: node, survey, scope) { _, path in survey[path] != nil }.filter {
            $0.isListed && ($0.isCreated || $0.source?.kind != .missing && ($0.source?.kind != .special || $0.hasYes))
        }
        var (found, sealed) = ([CoveredData](), [String: UInt64]())
        for bound in all {
            var data = covered(bound.name, by: bound.uses, stack: bound.stack, scope)
            data.isOrphan = bound.uses.isEmpty && (bound.isCreated || bound.isLeft)
            (data.containers, data.source, data.isCreated) = (bound.containers, bound.source, bound.isCreated)
            data.isVouched = bound.hasYes || bound.isDefaultOfService || bound.isWanted && node.spec.role == .manager
            let anchor = Int(bound.source?.anchorDepth ?? 0)
            if let outer = found.first(where: {
                $0.cover == .kit && (data.isOrphan || !$0.isOrphan) && data.name.hasPrefix($0.name + "/")
                    && ($0.isCreated || $0.name.pathNames.count >= anchor)
            }) {
                data.cover = .inside(outer.name)
            } else if data.cover == .kit {
                data.cover = bound.cover(
                    isAutomatic: scope.isAutomatic, isVouched: data.isVouched, repositories: repositories)
            }
            if data.cover == .sealed {
                let owner = bound.uses.first?.service.spec.stack ?? bound.containers.first?.project ?? ""
                let (used, bytes) = (sealed[owner] ?? 0, bound.source?.bytes ?? 0)
                if bytes > KitScope.sealedBytes - used {
                    data.cover = bound.overflow
                } else {
                    sealed[owner] = used + bytes
                }
            }
            found.append(data)
        }
        return found
    }

    /// The questions for a node, without sizes.
    ///
    /// - Parameter survey: its last sources, and its present containers.
    public func sources(toSurvey node: Node, after survey: BindSurvey, _ scope: KitScope) -> [BoundSource] {
        let all = boundData(on: node, survey, scope) { service, path in
            let placed = tasks(of: service.id).filter { $0.nodeID != nil }
            let active = placed.filter(\.isActive)
            if !active.isEmpty { return active.contains { $0.nodeID == node.id } }
            return survey[path] != nil || placed.contains { $0.nodeID == node.id }
                || placed.isEmpty && node.spec.role == .manager
        }
        let declined = all.filter { covered($0.name, by: $0.uses, stack: $0.stack, scope).cover != .kit }.map(\.name)
        let apart = Set(all.filter(\.isWritten).map(\.name) + declined).sorted()
        return all.filter { $0.isListed && !($0.isCreated && $0.uses.isEmpty) }.map { bound in
            var question = BoundSource(name: bound.name)
            question.isConfined = bound.isConfined || bound.isLeft
            if !bound.isCreated, !declined.contains(bound.name), bound.isDefault || !bound.isWritten {
                question.limitBytes = bound.limitBytes
            }
            if !bound.isWritten { question.omitted = apart.filter { $0.hasPrefix(bound.name + "/") } }
            return question
        }
    }

    /// Sorted by name, so that a folder precedes those inside it.
    ///
    /// - Parameter isHere: whether a service's bind that gets no records concerns the node.
    private func boundData(
        on node: Node, _ survey: BindSurvey, _ scope: KitScope, isHere: (Service, _ path: String) -> Bool
    ) -> [BoundData] {
        var all: [String: BoundData] = [:]
        func change(_ name: String, _ body: (inout BoundData) -> Void) {
            var data =
                all[name]
                ?? BoundData(
                    name: name, source: survey[name], isIncluded: scope.included.contains(name),
                    savesAbsoluteBinds: scope.savesAbsoluteBinds)
            body(&data)
            all[name] = data
        }
        for record in storedVolumes(where: { $0.binding.node == node.id && $0.folder?.use == .started })
        where record.folder?.isSuperseded == false {
            let (user, target) = (service(named: record.service), record.binding.target)
            let mount = user?.spec.task.container.mounts.first { mount in
                guard let source = mount.boundPath, mount.target.plainPath == target else { return false }
                return source.contains("{{") || source.plainPath == record.name
            }
            change(record.name) { data in
                if data.stack.isEmpty { data.stack = record.folder?.stack ?? "" }
                if record.folder?.isCreated == true { data.isCreated = true }
                if let user, let mount { data.uses.append(DataUse(service: user, target: target, mount: mount)) }
            }
        }
        var bound: Set<String> = []
        for service in services.sorted where !service.isCommand {
            for mount in service.spec.task.container.mounts {
                guard let path = mount.boundPath?.plainPath, !path.contains("{{") else { continue }
                bound.insert(path)
                guard mount.readOnly || mount.dataPath == nil, all[path]?.isCreated != true, isHere(service, path)
                else { continue }
                change(path) { $0.uses.append(DataUse(service: service, target: mount.target.plainPath, mount: mount)) }
            }
        }
        for container in survey.containers {
            for name in Set(container.written + container.readOnly) { change(name) { $0.containers.append(container) } }
        }
        // A service that binds the path on another node has the newer files.
        let moved = Set(storedVolumes { $0.folder?.use == .started && bound.contains($0.name) }.map(\.name))
        for name in survey.sources.map(\.name)
        where name.hasPrefix("/") && !moved.contains(name) && node.kitBackup(of: name) != nil {
            change(name) { $0.isLeft = $0.uses.isEmpty && $0.containers.isEmpty }
        }
        return all.values.sorted { $0.name < $1.name }
    }
}
