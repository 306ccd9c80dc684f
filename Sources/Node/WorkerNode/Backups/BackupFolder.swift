import AgentCore
public import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import VolumeStore

/// The source of a bind, as backups and restores reach it.
enum BackupFolder {
    /// A label in the snapshots of orders with ``BackupOrder/isConfined``.
    static let confinedLabel = OwnLabel.confinedFolder.name

    static func open(_ path: String, isConfined: Bool) throws(Failure) -> SharedDescriptor {
        do throws(Errno) {
            guard isConfined else { return SharedDescriptor(try File.open(path, O_RDONLY | O_DIRECTORY)) }
            return SharedDescriptor(try AnchoredFolder(path: "/").openPathWithoutLinks(path))
        } catch { throw Failure(.failedPrecondition, "cannot open the folder \(path): \(error)") }
    }

    /// False also if either is missing.
    static func sharesFileSystem(_ path: String, _ other: String) -> Bool {
        var (first, second) = (stat(), stat())
        return stat(path, &first) == 0 && stat(other, &second) == 0 && first.st_dev == second.st_dev
    }
}

extension SharedDescriptor {
    /// A path of the open directory that no rename or link can redirect.
    var folderPath: String { "/proc/self/fd/\(descriptor.number)/." }
}

/// A plain container with its mounts, whether it runs or not.
public struct PlainMounts: Sendable {
    let user: VolumeUser
    let spec: ContainerSpec
    let isRemovedAtEnd: Bool

    public init(id: String, name: String, spec: ContainerSpec, isRemovedAtEnd: Bool) {
        (user, self.spec, self.isRemovedAtEnd) = (VolumeUser(.container, id: id, name: name), spec, isRemovedAtEnd)
    }
}

extension ContainerTasks {
    /// The tasks and plain containers that can write to the folder.
    func writers(of path: String, _ plain: [PlainMounts]) -> [VolumeUser] {
        let containers = plain.filter { container in
            container.spec.mounts.contains {
                !$0.readOnly && $0.boundPath?.pathNames.starts(with: path.pathNames) == true
            }
        }
        return writers(of: path) + containers.map(\.user)
    }

    /// The tasks that bind the folder, or one inside it, for writing. A confined task also counts with a folder above
    /// it, in which it could redirect a restore.
    func writers(of path: String) -> [VolumeUser] {
        records.byContainer.filter { _, record in
            record.task.spec.container.mounts.contains { mount in
                guard let source = mount.boundPath, !mount.readOnly else { return false }
                let names = record.task.expanded(source, on: identity).pathNames
                return names.starts(with: path.pathNames)
                    || record.task.spec.isConfined && path.pathNames.starts(with: names)
            }
        }.map { VolumeUser(.task, id: $0.key, name: $0.value.task.name) }.sorted { $0.id < $1.id }
    }
}
