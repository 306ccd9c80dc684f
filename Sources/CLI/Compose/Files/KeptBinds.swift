import ClusterModel
import Primitives

/// The place that a deployment has given to a relative bind.
struct KeptBind: Codable, Hashable, Sendable {
    enum Home: Codable, Hashable, Sendable {
        case node(path: String, isCreated: Bool)
        case volume(name: String, subpath: String)
        case shipped(image: String, subpath: String)
    }

    var service: String
    var target: String
    /// See ``RelativeBind/path``.
    var path: String
    var home: Home?
}

extension KeptProject {
    /// Notes the homes of the relative binds, from the plan that is deployed.
    public mutating func noteBinds(of plan: StackPlan) {
        for (index, bind) in notes.binds.enumerated() {
            guard let spec = plan.services.first(where: { $0.key == bind.service })?.spec,
                let mount = spec.task.container.mounts.first(where: { $0.target == bind.target })
            else { continue }
            notes.binds[index].home =
                switch mount.source {
                case .bind(let path, _, _): .node(path: path, isCreated: spec.createdBindTargets.contains(bind.target))
                case .volume(let name, _, _): .volume(name: name, subpath: mount.subpath)
                case .image(let image): .shipped(image: image, subpath: mount.subpath)
                default: nil
                }
        }
    }

    /// The pairs of the deployment that has left these files.
    public var folderPairs: [FolderPair] {
        notes.binds.compactMap { bind in
            guard case .volume(let name, let subpath)? = bind.home else { return nil }
            return FolderPair(path: bind.path.written(from: folder), home: FolderHome(volume: name, subpath: subpath))
        }
    }

    /// The paths that are known to be folders, as ``name(of:)`` spells them.
    public var folderNames: [String] { Set(folderPairs.map { name(of: path(of: $0.path)) }).sorted() }

    /// Notes that the missing sources of these names are folders, whatever they are called.
    public mutating func declareFolders(_ names: [String]) { declaredFolders = Set(names.map(path(of:))) }

    /// Gives each relative bind the home that its source, or a folder around it, has had.
    func restoreBinds(in plan: inout StackPlan) {
        plan.formerFolderPairs = folderPairs
        for (index, service) in plan.services.enumerated() {
            for bind in service.relativeBinds {
                if notes.isFromBrowser, !notes.binds.contains(where: { $0.path == bind.path && $0.home != nil }),
                    let place = plan.services[index].relativeBinds.firstIndex(of: bind)
                {
                    if declaredFolders.contains(bind.path) {
                        plan.services[index].relativeBinds[place].keptSource = .emptyFolder
                    } else if WrittenBind.suggestsFile(path: bind.path, target: bind.target) {
                        plan.services[index].relativeBinds[place].keptSource = .file
                        continue
                    }
                }
                let names = bind.path.pathNames
                func rank(_ other: KeptBind) -> (Int, Int, Int) {
                    (
                        other.path.pathNames.count, other.service == service.key ? 1 : 0,
                        other.target == bind.target ? 1 : 0
                    )
                }
                let around = notes.binds.filter { other in
                    // A folder inside shipped files may be meant for data.
                    if case .shipped? = other.home { return other.path == bind.path && !bind.asksToWrite }
                    return names.starts(with: other.path.pathNames)
                }
                guard let known = around.max(by: { rank($0) < rank($1) }), let home = known.home,
                    let place = service.spec.task.container.mounts.firstIndex(where: { $0.target == bind.target })
                else { continue }
                let rest = names.dropFirst(known.path.pathNames.count)
                var mount = service.spec.task.container.mounts[place]
                plan.services[index].relativeBinds.removeAll { $0.target == bind.target }
                switch home {
                case .node(let path, let isCreated):
                    guard case .bind(_, let propagation, let creates) = mount.source else { continue }
                    let whole = ([path[...]] + rest).joined(separator: "/")
                    mount.source = .bind(path: whole, propagation: propagation, createsSource: creates)
                    var own = bind
                    own.keptSource = isCreated || !rest.isEmpty ? .missing : .file
                    if !plan.ships(bind) { plan.services[index].relativeBinds.append(own) }
                case .volume(let name, let subpath):
                    let definition = VolumeDefinition(labels: [StackLabels.namespace: plan.name])
                    mount = Mount(
                        source: .volume(name: name, copiesImageContent: !mount.readOnly, definition: definition),
                        target: mount.target, readOnly: mount.readOnly)
                    mount.subpath = (subpath.pathNames + rest).joined(separator: "/")
                    plan.services[index].folderPaths[mount.target] = bind.writtenPath
                case .shipped(let image, let subpath):
                    mount = Mount(source: .image(image), target: mount.target, readOnly: true)
                    mount.subpath = subpath
                }
                plan.services[index].spec.task.container.mounts[place] = mount
                if mount.boundPath == nil { plan.services[index].createdBinds.remove(mount.target) }
            }
        }
    }
}
