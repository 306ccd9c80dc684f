public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// A mount at which an update replaces one named volume by another.
public struct VolumeRename: Hashable, Sendable {
    public enum Fate: Hashable, Sendable {
        case startsEmpty, usesExisting
        /// The new task waits for `volume use`.
        case waits
    }

    /// `SERVICE.SLOT`, or the service's name if the mount has no binding.
    let user: String
    let target: String
    public let former: String
    public let name: String
    public let fate: Fate

    public var warning: String {
        switch fate {
        case .startsEmpty:
            "\(user) starts on the new, empty volume \(name) at \(target); its data stays in volume \(former)"
        case .usesExisting: "\(user) now mounts volume \(name) at \(target); its former data stays in volume \(former)"
        case .waits:
            "\(user) has its data in volume \(former), and no node has \(name). Its new task waits until "
                + "\(Remedy.useVolume(user, former)) carries the data over, or \(Remedy.startEmpty(user)) "
                + "starts it empty"
        }
    }
}

extension ClusterTables {
    /// The named volumes that an update leaves behind, for its client.
    ///
    /// - Parameter service: the service as the update will store it, with its author.
    public func volumeRenames(from former: ServiceSpec, to service: Service) -> [VolumeRename] {
        let mounts = service.spec.task.container.mounts
        func fate(on name: String) -> VolumeRename.Fate {
            name.contains("{{") || !holders(ofVolume: name).isEmpty ? .usesExisting : .startsEmpty
        }
        var renames: [VolumeRename] = []
        for mount in SlotMount.all(of: service, in: self) {
            guard let binding = mount.binding, isNamed(binding, of: service), let node = nodes[binding.node],
                case let name = mount.name(on: node), name != binding.volume,
                !mounts.contains(where: { $0.folderName == binding.volume })
            else { continue }
            renames.append(
                VolumeRename(
                    user: mount.slotName, target: mount.target, former: binding.volume, name: name,
                    fate: mount.isRenamed(in: self) ? .waits : fate(on: name)))
        }
        for mount in mounts {
            let target = SlotMount.path(mount.target)
            guard let name = mount.folderName, let old = former.folderName(at: target),
                !mounts.contains(where: { $0.folderName == old }), !renames.contains(where: { $0.target == target }),
                !service.volumeBindings.contains(where: { $0.volume == name })
            else { continue }
            renames.append(
                VolumeRename(user: service.spec.name, target: target, former: old, name: name, fate: fate(on: name)))
        }
        return renames
    }

    /// Whether a slot goes on without the binding's data when its mount names another volume.
    ///
    /// - Parameter isReturn: the task is of an earlier version than the service's.
    func leavesBehind(_ binding: VolumeBinding, of service: Service, isReturn: Bool = false) -> Bool {
        guard binding.choice == nil, isNamed(binding, of: service) else { return false }
        // `volume use` may have carried the data away from the name that a rollback returns to.
        if isReturn || service.isRollingBack, binding.identity.generation > 0 { return false }
        if service.spec.hasOtherFolder(inPlaceOf: binding) { return true }
        if service.isFromCommit { return false }
        let specs = [service.spec] + [service.previousSpec].compactMap { $0 }
        // The specs have the backups' labels under the names of their own mounts, which may have placeholders.
        let names = Set([binding.volume] + specs.compactMap { $0.folderName(at: SlotMount.path(binding.target)) })
        return !names.contains { isProtected($0, by: specs) }
    }

    func isRunning(on binding: VolumeBinding) -> Bool {
        guard let node = nodes[binding.node] else { return false }
        return tasks(on: node.id).contains {
            $0.status.state == .running && volumeNames(of: $0, on: node).contains(binding.volume)
        }
    }

    /// Whether a rename loses nothing. A database that is running may have written since its node's report.
    func isUnwritten(_ binding: VolumeBinding, of service: Service) -> Bool {
        guard ownVolume(binding.volume, on: binding.node)?.data.isWritten == false else { return false }
        return !(service.spec.task.container.servesDatabase(at: binding.target) && isRunning(on: binding))
    }

    private func isNamed(_ binding: VolumeBinding, of service: Service) -> Bool {
        if let data = nodes[binding.node]?.volumes.named(binding.volume)?.data { return data.target.isEmpty }
        return binding.kind == .declared
            || service.previousSpec?.folderName(at: SlotMount.path(binding.target)) == binding.volume
    }
}

extension Service {
    /// Whether git has deployed the spec. No person reads the warnings of such a deployment while it runs.
    public var isFromCommit: Bool { author?.commit.isEmpty == false }
}

extension ServiceSpec {
    /// Whether the volume of one relative folder gives way to that of another. Two paths are two sets of data, and the
    /// client has stopped if that loses anything. A volume with backups of its own is mounted by name, and is renamed.
    fileprivate func hasOtherFolder(inPlaceOf binding: VolumeBinding) -> Bool {
        guard let name = folderName(at: SlotMount.path(binding.target)), name != binding.volume else { return false }
        return [name, binding.volume].allSatisfy { $0.contains(VolumeName.folderInfix) } && backupLabels[name] == nil
    }

    fileprivate func folderName(at target: String) -> String? {
        task.container.mounts.first { SlotMount.path($0.target) == target }?.folderName
    }
}
