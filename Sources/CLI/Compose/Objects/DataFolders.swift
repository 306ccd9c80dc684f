public import ClusterModel
import Primitives

/// Decides where a plan's bound folders are kept: at their path on a node, or in a volume of the stack. A relative
/// folder's volume depends on its path alone, and a bind of a node stays one, whichever client deploys it. Pure.
public struct DataFolders {
    /// The source of a relative bind, as the client sees it.
    public enum Source: Sendable { case missing, emptyFolder, folder, file }

    /// The mounts of the stack's services, by service name.
    public var running: [String: [Mount]] = [:]
    /// The mounts that the managers remember, also of removed services. Nil if they cannot tell.
    public var recorded: [String: [Mount]]?
    /// The names of the cluster's volumes.
    public var volumes: Set<String> = []
    /// The pairs of earlier deployments; nil if none has stored them.
    public var pairs: [FolderPair]?
    /// The paths that all nodes have answered to lack.
    public var absent: Set<String> = []
    /// The other paths at which all nodes have answered to have no files.
    public var empty: Set<String> = []
    /// The names of the nodes on which the stack has used a path.
    public var holders: [String: Set<String>] = [:]
    /// The folders that the cluster has created.
    public var created: Set<String> = []
    /// Whether the user lets services leave their files behind.
    public var startsEmpty = false
    /// By path.
    public var sources: [String: Source] = [:]
    /// Whether the client runs on another machine than the daemon.
    public var isRemote = false

    public init() {}

    /// A relative bind of a service.
    struct Use {
        var service: ServicePlan
        var bind: RelativeBind
        var mount: Mount

        /// The volume that is named after the bind's path.
        var namedHome: FolderHome { FolderHome(volume: bind.volume) }
    }

    static func uses(in plan: StackPlan) -> [Use] {
        plan.services.flatMap { service in
            service.relativeBinds.compactMap { bind -> Use? in
                let mount = service.spec.task.container.mounts.first { $0.target == bind.target }
                return mount.map { Use(service: service, bind: bind, mount: $0) }
            }
        }
    }

    /// The mounts that a service has had at a target. A new service may be one that the plan lacks, renamed.
    func former(_ service: ServicePlan, _ target: String, in plan: StackPlan, orRenamed: Bool = false)
        -> [Mount]
    {
        func found(_ mounts: [Mount]?) -> [Mount] { (mounts ?? []).filter { $0.target.pathNames == target.pathNames } }
        let name = service.spec.name
        if let mount = found(running[name]).first { return [mount] }
        let own = found(recorded?[name]).filter { $0.boundPath != nil || $0.folderHome != nil }
        guard own.isEmpty, orRenamed, running[name] == nil else { return own }
        let others = [running, recorded ?? [:]].joined().filter { other in
            !plan.services.contains { $0.spec.name == other.key }
        }
        return others.flatMap { found($0.value) }.filter { $0.boundPath != nil }
    }

    // MARK: Volumes

    /// Replaces relative binds by volumes. Binds of one folder, or of folders inside it, share a volume.
    ///
    /// - Returns: hints.
    public func chooseVolumes(in plan: inout StackPlan) -> [ComposeWarning] {
        let all = Self.uses(in: plan)
        let original = plan
        var homes: [String: FolderHome] = [:]
        var hints: [ComposeWarning] = []
        // A folder sorts before those inside it.
        for (path, uses) in Dictionary(grouping: all, by: \.bind.path).sorted(by: { $0.key < $1.key }) {
            let source = sources[path]
            // A volume cannot stand for a file, such as one that an earlier commit has forgotten.
            if source == .file { continue }
            let outer = homes.filter { path.isInside($0.key) }.max { $0.key < $1.key }.map { folder, home in
                home.appending(path.pathNames.dropFirst(folder.pathNames.count))
            }
            let kept = uses.map { keptHome(of: $0, inside: outer, original) }
            guard let shared = kept.compactMap({ $0 }).first ?? newHome(of: uses, inside: outer, among: all, original)
            else {
                if source == .missing { hints += uses.compactMap { hint(onFormerBindOf: $0, original) } }
                continue
            }
            homes[path] = shared
            for (use, own) in zip(uses, kept) where own != nil || !hasOtherMount(use, original) {
                Self.replace(use, by: own ?? shared, in: &plan)
            }
            let blind = all.filter { path.isInside($0.bind.path) && homes[$0.bind.path]?.volume != shared.volume }
            let isLeftOver = running.isEmpty && volumes.contains(shared.volume)
            // A text from a browser has no folders, so a new volume is what its author expects.
            if plan.isFromKeptFiles, blind.isEmpty, !isLeftOver { continue }
            let text =
                "\(uses[0].bind.writtenPath) is kept in volume \(shared.volume)"
                + (source == .folder
                    ? ", and its own files are used only if each has a bind"
                    : isLeftOver ? ", which a removed stack of this name has left" : ", because the folder is missing")
                + (blind.first.map { "; \($0.bind.target) of service \($0.service.key) does not show it" } ?? "")
            hints.append(ComposeWarning(text, at: uses[0].bind.place, cause: .hint))
        }
        return hints
    }

    private func hint(onFormerBindOf use: Use, _ plan: StackPlan) -> ComposeWarning? {
        let paths = former(use.service, use.bind.target, in: plan, orRenamed: true).compactMap(\.boundPath)
        guard plan.ships(use.bind), let path = paths.first else { return nil }
        return ComposeWarning(
            "\(use.bind.writtenPath) gets no volume, because the stack has kept \(use.bind.target) in \(path) on a "
                + "node: mount that path, or copy its files to a named volume", at: use.bind.place, cause: .hint)
    }

    func hasOtherMount(_ use: Use, _ plan: StackPlan) -> Bool {
        former(use.service, use.bind.target, in: plan, orRenamed: true).contains { $0.folderHome == nil }
    }

    /// - Parameter uses: the binds of one folder, none of which has had a volume.
    private func newHome(of uses: [Use], inside outer: FolderHome?, among all: [Use], _ plan: StackPlan) -> FolderHome?
    {
        let bind = uses[0].bind
        if all.contains(where: { $0.bind.path.isInside(bind.path) && hasOtherMount($0, plan) }) { return nil }
        // Another folder may be paired with the volume of this name.
        let others = all.filter { $0.bind.path != bind.path }
        let taken =
            others.compactMap { keptHome(of: $0, inside: nil, plan)?.volume } + others.map(\.bind.volume)
            + plan.folderPairs.map(\.home.volume)
        var name = bind.volume
        while taken.contains(name) { name += "_" }
        let own = FolderHome(volume: name)
        let isEmpty = sources[bind.path] == .missing || sources[bind.path] == .emptyFolder
        if volumes.contains(name), isEmpty || !uses.allSatisfy(\.mount.readOnly) { return own }
        if let outer { return isEmpty ? outer : nil }
        let around = livePairs.sorted { $0.path > $1.path }.compactMap { $0.home(ofInner: bind.writtenPath) }
        if let home = around.first, isEmpty, !uses[0].mount.namesFile { return home }
        // The user of an editor has said that the path is a folder.
        if plan.isFromKeptFiles, sources[bind.path] == .emptyFolder, uses.contains(where: { !$0.mount.readOnly }) {
            return own
        }
        let writers = uses.filter { use in
            if case .bind(_, _, true) = use.mount.source { return plan.ships(use.bind) && !use.mount.readOnly }
            return use.service.createdBinds.contains(use.bind.target)
        }
        // A forgotten configuration file must fail the deployment, and only the names can tell it from a folder.
        guard recorded != nil, writers.contains(where: { !$0.mount.namesFile }) else {
            return nil
        }
        let staying = all.filter { bind.path.isInside($0.bind.path) && !plan.ships($0.bind) }
        // A commit's folder with only a `.gitkeep` stands for a missing one. With `:ro`, it has always been shipped.
        let isPlaceholder = isEmpty && plan.checkout != nil && uses.contains { !$0.mount.readOnly }
        if staying.isEmpty { return sources[bind.path] == .missing || isPlaceholder ? own : nil }
        return isRemote && isEmpty && staying.allSatisfy { absent.contains($0.bind.path) } ? own : nil
    }

    private static func replace(_ use: Use, by home: FolderHome, in plan: inout StackPlan) {
        guard let index = plan.services.firstIndex(where: { $0.key == use.service.key }) else { return }
        let definition = VolumeDefinition(labels: [StackLabels.namespace: plan.name])
        var mount = Mount(
            source: .volume(name: home.volume, copiesImageContent: !use.mount.readOnly, definition: definition),
            target: use.mount.target, readOnly: use.mount.readOnly)
        mount.subpath = home.subpath
        plan.services[index].spec.task.container.mounts.replace([use.mount], with: [mount])
        plan.services[index].relativeBinds.removeAll { $0 == use.bind }
        plan.services[index].createdBinds.remove(mount.target)
        plan.services[index].folderPaths[mount.target] = use.bind.writtenPath
    }

    // MARK: Binds

    /// Labels the binds whose source a node may create, except where an empty folder would take the place of files.
    ///
    /// - Returns: the reasons to refuse the deployment, and the warnings.
    public func markBinds(in plan: inout StackPlan) -> (refusals: [String], notices: [String]) {
        var (refusals, notices): ([String], [String]) = ([], [])
        let bound = plan.services.flatMap(\.spec.task.container.mounts)
        for (index, service) in plan.services.enumerated() {
            var targets: Set<String> = []
            for mount in service.spec.task.container.mounts where service.createdBinds.contains(mount.target) {
                guard let path = mount.boundPath,
                    !service.relativeBinds.contains(where: { $0.target == mount.target && plan.ships($0) })
                else { continue }
                let before = former(service, mount.target, in: plan).compactMap { $0.boundPath ?? $0.folderName }
                if before.contains(where: { $0.pathNames == path.pathNames }) {
                    targets.insert(mount.target)
                } else if let other = before.first(where: { !absent.contains($0) && !empty.contains($0) }) {
                    guard absent.contains(path) || empty.contains(path), service.spec.mode != .replicated(0) else {
                        continue
                    }
                    let nodes = holders[other].map { " on node " + $0.sorted().joined(separator: ", ") } ?? ""
                    let text =
                        "service \(service.spec.name) has kept \(mount.target) in \(other.hasPrefix("/") ? "" : "volume ")"
                        + "\(other)\(nodes), and no node has files in \(path)"
                    // Versions that created no folders have deployed such a change.
                    let isProvided = empty.contains(path) || bound.contains { $0.mayCreate(path) }
                    if startsEmpty || isProvided && !created.contains(other) {
                        notices.append("\(text): it starts without them, and they stay where they are")
                        if startsEmpty { targets.insert(mount.target) }
                    } else {
                        refusals.append(text)
                    }
                } else if sources[path] != .file, sources[path] != .folder || service.spec.mode == .global && !isRemote
                {
                    targets.insert(mount.target)
                    if absent.contains(path), mount.expectsFile {
                        notices.append(
                            "no node has \(path), which is named like a file, and a missing source becomes a folder. If "
                                + "service \(service.spec.name) needs a file, put it in that folder's place")
                    }
                }
            }
            plan.services[index].spec.createdBindTargets = targets
            let relative = service.relativeBinds.filter { bind in
                let holdsProject = bind.writtenPath.split(separator: "/").allSatisfy { $0 == "." || $0 == ".." }
                let isReadOnly = service.spec.task.container.mounts.contains { $0.target == bind.target && $0.readOnly }
                return !plan.ships(bind) && (isReadOnly || !holdsProject)
            }
            plan.services[index].spec[targetsOf: ServiceSpec.relativeBindsLabel] = Set(relative.map(\.target))
        }
        return (refusals, notices)
    }

    /// The paths for which ``absent`` matters. An unchanged deployment has none, and so waits for no node.
    public func openPaths(in plan: StackPlan) -> [String] {
        var paths: Set<String> = []
        for service in plan.services {
            for mount in service.spec.task.container.mounts {
                guard let path = mount.boundPath else { continue }
                let bind = service.relativeBinds.first { $0.target == mount.target }
                guard bind.map({ !plan.ships($0) }) ?? service.createdBinds.contains(mount.target) else { continue }
                let before = former(service, mount.target, in: plan)
                if before.contains(where: { $0.boundPath == path }) { continue }
                if let bind, keptHome(of: Use(service: service, bind: bind, mount: mount), inside: nil, plan) != nil {
                    continue
                }
                if !before.isEmpty
                    || mount.expectsFile && !path.hasSuffix(".sock") && (sources[path] ?? .missing) == .missing
                    || isRemote && bind != nil
                {
                    paths.formUnion([path] + before.compactMap(\.boundPath))
                }
            }
        }
        return paths.filter { !$0.contains("{{") }.sorted()
    }
}

extension StackPlan {
    /// Whether a deployment copies the bind's source to the nodes.
    public func ships(_ bind: RelativeBind) -> Bool { shipsFiles && (checkout != nil || !bind.asksToWrite) }
}

extension StackReader {
    /// Takes the read-only binds out of ``ServicePlan/createdBinds``, unless a writable one creates their source anyway.
    func settleCreatedBinds(of services: inout [ServicePlan]) {
        func created(_ service: ServicePlan) -> [Mount] {
            service.spec.task.container.mounts.filter { service.createdBinds.contains($0.target) }
        }
        var written: Set<[Substring]> = []
        for mount in services.flatMap(created) where !mount.readOnly {
            var names = Array((mount.boundPath ?? "").pathNames.prefix(ComposeLimits.createdFolderDepth))
            while !names.isEmpty, written.insert(names).inserted { names.removeLast() }
        }
        for index in services.indices {
            let kept = created(services[index]).filter { written.contains(($0.boundPath ?? "").pathNames) }
            services[index].createdBinds = Set(kept.map(\.target))
        }
    }

    /// A relative bind's path from the project's folder, and the name of its volume: `shop_folder.data.db` for
    /// `./data/db`.
    func names(ofFolder path: String) -> (written: String, volume: String) {
        let written = path.written(from: loader.folder)
        let names = written.split(separator: "/").filter { $0 != "." }
        let plain = names.map { $0.filter { $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0)) } }
        var name = String(
            plain.filter { !$0.isEmpty }.joined(separator: ".").suffix(ComposeLimits.folderNameCharacters))
        if name.isEmpty || name != names.joined(separator: ".") { name += "-" + ContentVersion.of(Array(written.utf8)) }
        return (written, stack + VolumeName.folderInfix + name)
    }
}

extension Mount {
    /// Whether a task with this mount can create the source of another bind.
    public func mayCreate(_ wanted: String) -> Bool {
        guard case .bind(let path, _, let creates) = source else { return false }
        return path.isInside(wanted) ? creates : !readOnly && wanted.isInside(path)
    }
}
