import Glibc
import LaunchProtocol
import LinuxSystem
public import Primitives

extension ContainerRuntime {
    /// Remounts a host socket in the running containers that have an earlier instance of it mounted.
    ///
    /// A bind mount refers to an inode, not a path, so it goes stale when the socket's server restarts and recreates
    /// the socket.
    ///
    /// - Parameter path: the socket's path on the host.
    /// - Returns: the containers for which this failed, with the errors.
    public func renewMounts(ofSocket path: String) async throws -> [(id: String, failure: Failure)] {
        let folders = try await list().map { (id: $0, state: try paths($0).stateFolder) }
        return try await OwnThread.run("mounted sockets") {
            do throws(Errno) {
                return try renew(path, in: folders)
            } catch { throw Failure(.internal, "cannot find the mount of \(path): \(error)") }
        }
    }
}

/// Must run on a disposable thread, because it switches mount namespaces.
private func renew(
    _ path: String, in containers: [(id: String, state: String)]
) throws(Errno) -> [(id: String, failure: Failure)] {
    // setns(2) fails for a thread that shares its root with others; unsharing gives it its own.
    try Namespaces.mount.unshare()
    let own = try File.open("/proc/thread-self/ns/mnt", O_RDONLY)
    let socket = try File.open(path, File.pathOnly)
    let place = try MountedFile(path)
    var failures: [(id: String, failure: Failure)] = []
    for (id, folder) in containers {
        guard let record = SupervisorRecords.readState(folder)?.process else { continue }
        let process = ProcessIdentity(pid: record.pid, startTime: record.startTime)
        guard process.isAlive else { continue }
        do throws(Errno) {
            for former in place.staleMounts(in: try MountInfo.ofProcess("\(process.pid)")) {
                try replace(former, by: socket, in: process, returningTo: own)
            }
        } catch {
            // It may have ended meanwhile.
            guard process.isAlive else { continue }
            failures.append((id, Failure(.internal, "cannot mount \(path) anew in container \(id): \(error)")))
        }
    }
    return failures
}

private func replace(
    _ former: MountInfo, by socket: borrowing OwnedDescriptor, in process: ProcessIdentity,
    returningTo own: borrowing OwnedDescriptor
) throws(Errno) {
    let mount = try DetachedMount(copyOf: socket, isRecursive: false)
    try mount.set(DetachedMount.Propagation.private, isRecursive: false)
    if former.isReadOnly { try mount.set(DetachedMount.Attributes.readOnly, isRecursive: false) }
    let namespace = try File.open("/proc/\(process.pid)/ns/mnt", O_RDONLY)
    // The pid may have been reused since its mounts were read.
    guard process.isAlive else { throw .noSuchProcess }
    try Namespaces.mount.enter(namespace)
    defer { try? Namespaces.mount.enter(own) }
    let place = try File.open(former.mountPoint, File.pathOnly | O_NOFOLLOW)
    do throws(Errno) {
        // Mount before unmounting: if this process were killed with no mount in place, the next daemon could not find
        // the path.
        try mount.attach(beneath: place)
        try MountTree.detach(former.mountPoint)
    } catch .invalidArgument {
        // Older kernels cannot mount beneath: mount on top.
        try mount.attach(to: place)
    }
}
