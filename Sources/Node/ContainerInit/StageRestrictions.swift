import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

/// Sets the container's sysctls, and masks or write-protects paths that expose the host.
final class StageRestrictions {
    private let configuration: LaunchConfiguration
    private let ids: IDRange?
    /// The container's null device, opened before anything could be mounted over it. Used to mask files.
    private let nullDevice: NullDevice
    /// An empty tmpfs that masks directories. All of them share it, because a large machine has hundreds to mask.
    private var emptyFolder: SharedDescriptor?

    init(configuration: LaunchConfiguration, nullDevice: NullDevice, ids: IDRange?) {
        self.ids = ids
        self.configuration = configuration
        self.nullDevice = nullDevice
    }

    /// The first pass: protects /proc and /sys themselves, before any user mount.
    func apply(to kernel: borrowing KernelFolders) throws(LaunchFailure) {
        // Set the sysctls before /proc/sys becomes read-only.
        try setParameters(kernel)
        for path in configuration.readOnlyPaths {
            try during("make read-only", path) { () throws(Errno) in
                if let place = try kernel.openPath(path) { try lock(place) }
            }
        }
        for path in configuration.maskedPaths where !hasMount(below: path) {
            try during("mask", path) { () throws(Errno) in
                if let place = try kernel.openPath(path) { try hide(place) }
            }
        }
    }

    /// A directory with a user mount below it is masked in the second pass, because nothing can be mounted in it
    /// afterwards.
    private func hasMount(below path: String) -> Bool {
        let names = path.pathNames
        return configuration.mounts.contains { $0.target.pathNames.starts(with: names) }
    }

    /// The second pass, after all mounts: protects what the paths resolve to now. The host's /sys may be mounted over
    /// the container's.
    func apply(to root: borrowing AnchoredFolder) throws(LaunchFailure) {
        for path in configuration.readOnlyPaths {
            try during("make read-only", path) { () throws(Errno) in
                guard let place = try StageRestrictions.find(path, root) else { return }
                if try !MountTree.isReadOnly(place) { try lock(place) }
            }
        }
        for path in configuration.maskedPaths {
            try during("mask", path) { () throws(Errno) in
                guard let place = try StageRestrictions.find(path, root) else { return }
                if try !isHidden(place) { try hide(place) }
            }
        }
    }

    private func setParameters(_ kernel: borrowing KernelFolders) throws(LaunchFailure) {
        for parameter in configuration.sysctls {
            guard KernelParameter.isOwn(parameter.key, configuration.namespaces) else {
                throw LaunchFailure(
                    stage: "sysctl", subject: parameter.key, errno: EPERM,
                    reason: "is not of the container's own namespaces; setting it would change others")
            }
            guard let path = KernelParameter.path(of: parameter.key) else {
                throw LaunchFailure(
                    stage: "sysctl", subject: parameter.key, errno: EINVAL, reason: "is no name of a kernel parameter")
            }
            if let ids {
                try ids.set(parameter) { (value) throws(Errno) in
                    try kernel.processes.open("sys/" + path, O_WRONLY).write(all: Array(value.utf8))
                }
                continue
            }
            try during("sysctl", parameter.key) { () throws(Errno) in
                try kernel.processes.open("sys/" + path, O_WRONLY).write(all: Array(parameter.value.utf8))
            }
        }
    }

    /// Opens a path to protect; nil if this kernel does not have it. Any other error is fatal.
    private static func find(_ path: String, _ root: borrowing AnchoredFolder) throws(Errno) -> OwnedDescriptor? {
        do throws(Errno) {
            return try root.openPath(path)
        } catch {
            if error == .noSuchFile { return nil }
            throw error
        }
    }

    private func lock(_ place: borrowing OwnedDescriptor) throws(Errno) {
        let copy = try DetachedMount(copyOf: place, isRecursive: true)
        try copy.set(DetachedMount.Attributes.readOnly, isRecursive: true)
        try copy.attach(to: place)
    }

    private func hide(_ place: borrowing OwnedDescriptor) throws(Errno) {
        if !File.isDirectory(place.path) {
            try DetachedMount(copyOf: nullDevice.descriptor, isRecursive: false).attach(to: place)
        } else if let emptyFolder {
            try DetachedMount(copyOf: emptyFolder.descriptor, isRecursive: false).attach(to: place)
        } else {
            let mount = try DetachedMount(
                fileSystem: "tmpfs", options: [("source", "tmpfs")],
                attributes: [.readOnly, .noSetUserID, .noDevices, .noExecution])
            try mount.attach(to: place)
            emptyFolder = SharedDescriptor(try mount.descriptor.duplicate())
        }
    }

    private func isHidden(_ place: borrowing OwnedDescriptor) throws(Errno) -> Bool {
        let identity = try FileIdentity(place)
        if identity == (try FileIdentity(nullDevice.descriptor)) { return true }
        guard let emptyFolder else { return false }
        return identity == (try FileIdentity(emptyFolder.descriptor))
    }
}
