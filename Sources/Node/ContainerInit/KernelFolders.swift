import Glibc
import LaunchProtocol
import LinuxSystem

/// The container's /proc and /sys, held open so that protections apply to these mounts, even if an image symlink or a
/// user mount later changes what their paths lead to.
struct KernelFolders: ~Copyable {
    let processes: AnchoredFolder
    let system: AnchoredFolder

    /// Mounts both. Call before any user mount.
    ///
    /// - Parameter systemAttributes: attributes of /sys.
    static func mount(
        in root: borrowing AnchoredFolder, systemAttributes: DetachedMount.Attributes
    ) throws(LaunchFailure) -> KernelFolders {
        let processes = try mount("proc", on: "proc", [.noSetUserID, .noDevices, .noExecution], root)
        let system = try mount("sysfs", on: "sys", systemAttributes, root)
        return KernelFolders(processes: processes, system: system)
    }

    private static func mount(
        _ fileSystem: String, on name: String, _ attributes: DetachedMount.Attributes,
        _ root: borrowing AnchoredFolder
    ) throws(LaunchFailure) -> AnchoredFolder {
        let place = try during("mount", "/" + name) { () throws(Errno) in
            try root.createPlainFolder(name)
        }
        guard let place else {
            throw LaunchFailure(
                stage: "mount", subject: "/" + name, errno: ENOTDIR,
                reason: "the image has a link or a file there; it must be a plain folder, or missing")
        }
        return try during("mount", "/" + name) { () throws(Errno) in
            let mount = try DetachedMount(
                fileSystem: fileSystem, options: [("source", fileSystem)], attributes: attributes)
            try mount.attach(to: place)
            return AnchoredFolder(try mount.descriptor.duplicate())
        }
    }

    /// Opens a path below /proc or /sys in these mounts, for use as a mount point.
    ///
    /// - Returns: nil if this kernel has no such file, or the path is elsewhere.
    func openPath(_ path: String) throws(Errno) -> OwnedDescriptor? {
        let parts = path.split(separator: "/").filter { $0 != "." }
        // The meaning of `..` depends on symlinks.
        guard let first = parts.first, !parts.contains("..") else { return nil }
        let rest = parts.dropFirst().joined(separator: "/")
        do throws(Errno) {
            switch first {
            case "proc": return try processes.openPath(rest)
            case "sys": return try system.openPath(rest)
            default: return nil
            }
        } catch {
            if error == .noSuchFile { return nil }
            throw error
        }
    }
}
