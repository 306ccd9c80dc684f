import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import SettingParsers

/// Mounts volumes of the `local` driver at their data directory. Each call blocks, for minutes if a server does not
/// respond.
enum LocalMounts {
    /// - Throws: ``Failure`` naming the volume, what was tried, and the kernel's answer.
    static func mount(_ volume: String, _ mount: LocalVolumeMount, at target: String) throws(Failure) {
        var arguments = MountArguments(mount, isFile: isFile(mount.device))
        if let server = arguments.server {
            do throws(NameLookup.Problem) {
                arguments.setAddress(try NameLookup.address(of: server))
            } catch {
                throw Failure(
                    .unavailable,
                    "cannot mount the volume \(volume): the address of \(server) is not known here: \(error)")
            }
        }
        do throws(Errno) {
            try make(arguments, at: target)
        } catch {
            throw Failure(
                error == .invalidArgument || error == .noSuchFile ? .failedPrecondition : .unavailable,
                "cannot mount the volume \(volume): \(arguments.description): \(error)" + advice(error, arguments))
        }
    }

    private static func make(_ arguments: MountArguments, at target: String) throws(Errno) {
        if arguments.usesLoopDevice {
            // The loop device is released automatically with its last mount, so it need not be tracked.
            let device = try LoopDevice(file: arguments.source, isReadOnly: arguments.flags.contains(.readOnly))
            try device.mount(
                at: target, fileSystem: arguments.fileSystem, arguments.flags,
                data: arguments.data.joined(separator: ","))
        } else {
            try MountTree.add(
                arguments.source, at: target, fileSystem: arguments.fileSystem, arguments.flags,
                data: arguments.data.joined(separator: ","))
        }
        do throws(Errno) {
            // The kernel needs separate calls for a read-only bind and for propagation.
            if arguments.flags.isSuperset(of: [.bind, .readOnly]) {
                var (flags, status) = (arguments.flags.union(.remount), statvfs())
                // The host of an unprivileged container locks these flags, which statvfs(3) has in the same bits.
                if OuterNamespace.current != nil, statvfs(target, &status) == 0 {
                    let present = MountFlags(rawValue: UInt(status.f_flag))
                    flags.formUnion(present.intersection([.noSetUserID, .noDevices, .noExecution]))
                }
                try MountTree.add(nil, at: target, fileSystem: nil, flags, data: "")
            }
            if let propagation = arguments.propagation {
                try MountTree.add(nil, at: target, fileSystem: nil, propagation, data: "")
            }
        } catch {
            try? MountTree.detach(target)
            throw error
        }
    }

    /// Whether anything is mounted at a volume's directory, including by an earlier run of the daemon.
    static func isMounted(_ target: String) throws(Failure) -> Bool {
        do throws(Errno) {
            return try !MountTree.mounts(at: target).isEmpty
        } catch {
            if error == .noSuchFile { return false }
            throw Failure(.internal, "cannot see what is mounted at \(target): \(error)")
        }
    }

    /// Lazily unmounts everything mounted there; open files stay usable.
    static func unmount(_ volume: String, at target: String) throws(Failure) {
        // There are several mounts if another program has mounted over the volume.
        while try isMounted(target) {
            do {
                try MountTree.detach(target)
            } catch { throw Failure(.internal, "cannot unmount the volume \(volume) at \(target): \(error)") }
        }
    }

    private static func isFile(_ path: String) -> Bool {
        var status = stat()
        return path.hasPrefix("/") && stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
    }

    /// The likely cause of a failed mount, to append to the kernel's answer; empty if none is known.
    static func advice(_ error: Errno, _ arguments: MountArguments) -> String {
        if error == .operationNotPermitted, OuterNamespace.current != nil {
            return ": this node is in an unprivileged container: mount it on the host, pass it in, and bind that folder"
        }
        if arguments.isNFS || arguments.isCIFS, let cause = shareAdvice(error, arguments) { return ": \(cause)" }
        return switch error {
        case .noDevice:
            ": the kernel has no file system \(arguments.fileSystem); modprobe \(arguments.fileSystem) loads it"
        case .noSuchFile where arguments.source.hasPrefix("/") && !arguments.source.hasPrefix("//"):
            ": make it on this node first"
        case .invalidArgument: ": the file system takes none of the options, or not all; dmesg may say which"
        default: ""
        }
    }

    private static func shareAdvice(_ error: Errno, _ arguments: MountArguments) -> String? {
        let hasCredentialsFile = arguments.isCIFS && arguments.data.contains { $0.hasPrefix("cred") }
        return switch error.rawValue {
        case EACCES where hasCredentialsFile, EINVAL where hasCredentialsFile:
            "only mount.cifs reads a credentials file; write username= and password= in the options"
        case EACCES where arguments.isCIFS: "check the user name and password, and that this user may use the share"
        case EACCES: "check that the server exports this path to this node"
        case ENOENT where arguments.isCIFS: "the server has no such share or folder"
        case ENOENT: "the server has no such path, or does not export it to this node"
        case ECONNREFUSED: "check that the file server runs, and the firewall"
        // cifs reports a connect timeout as EINPROGRESS.
        case EINPROGRESS, ETIMEDOUT, EHOSTUNREACH, ENETUNREACH:
            "the server does not answer; check its address, and the firewall"
        default: nil
        }
    }
}
