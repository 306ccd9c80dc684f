import AgentCore
import ClusterModel
import Glibc
import LinuxSystem
import Primitives

/// The source of a created bind, as backups and restores reach it.
enum BackupFolder {
    /// A label in the snapshots of orders with ``BackupOrder/isConfined``.
    static let confinedLabel = "swarm.folder.confined"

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

extension ContainerTasks {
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
