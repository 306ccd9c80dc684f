import Glibc
import LaunchProtocol
import LinuxSystem

/// Cuts a joined network namespace off when its owner exits, also while swarmd is down. The namespace outlives its
/// owner, and without the owner's tunnel its default route would lead outside.
extension Monitor {
    func watchNetworkOwner() throws(LaunchFailure) {
        guard configuration.namespaces.disconnectsWithOwner, case .ofProcess(let pid) = configuration.namespaces.network
        else { return }
        try during("watch the network of process", "\(pid)") { () throws(Errno) in
            let owner = SharedDescriptor(try Signal.openProcess(pid))
            let namespace = SharedDescriptor(try Namespaces.openNetwork(ofProcess: pid))
            var (joined, own) = (stat(), stat())
            try checked(fstat(namespace.descriptor.number, &joined))
            try checked(stat("/proc/self/ns/net", &own))
            // The pid has been reused by a process of the machine.
            if joined.st_ino == own.st_ino { throw Errno.noSuchProcess }
            try events.add(owner.descriptor, token: Token.networkOwner)
            networkOwner = (owner, namespace)
        }
    }

    /// Kills the container if an interface may still be up.
    func disconnect() {
        guard let (owner, namespace) = networkOwner.take() else { return }
        do throws(Errno) {
            try events.remove(owner.descriptor)
            try Namespaces.network.enter(namespace.descriptor)
            var netlink = try NetlinkSocket()
            let names = try netlink.links().map(\.name).filter { $0 != "lo" }
            // swarmd removes the interfaces at the same time.
            try netlink.perform(names.map { .changeLink($0, up: false) }, allowed: Errno(ENODEV))
        } catch {
            if let processDescriptor { try? Signal.send(SIGKILL, to: processDescriptor.descriptor) }
        }
    }
}
