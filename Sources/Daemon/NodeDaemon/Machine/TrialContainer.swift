import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import NodeNetwork
import Primitives

/// Starts and removes one container for `swarmctl check`. It needs no daemon and no image, and disturbs neither.
///
/// `swarmd --try-container FOLDER` prints why that fails. It exits with `EX_TEMPFAIL` if the machine was only slow.
enum TrialContainer {
    private static let temporaryFailure: Int32 = 75
    private static let timeoutSeconds = 60
    private static let mtu: UInt32 = 1500

    static func runIfAsked() async {
        let words = CommandLine.arguments
        guard words.count == 3, words[1] == "--try-container" else { return }
        // An interrupted check still cleans up.
        for number in [SIGINT, SIGHUP, SIGPIPE] { signal(number, SIG_IGN) }
        do {
            try await run(in: words[2])
            exit(0)
        } catch {
            print("\(error)")
            exit((error as? Failure)?.code == .deadlineExceeded ? temporaryFailure : 1)
        }
    }

    private static func run(in parent: String) async throws {
        let name = "swarm-check-" + String(UInt64.random(in: 0 ... .max), radix: 36)
        let (folder, program) = ("\(parent)/.\(name)", CurrentProcess.folder + "/container-init")
        defer {
            if let layout = try? CgroupLayout.ofThisNode() { try? Cgroup(layout: layout, path: name).remove() }
            try? File.removeTree(folder)
        }
        try step("cannot write to \(parent)") {
            try File.createFolders(folder, mode: 0o700)
            try File.createFolders(folder + "/layer/folder")
            try File.replace(folder + "/layer/folder/file", with: [], isDurable: false)
        }
        let runtime = try ContainerRuntime(
            RuntimeSettings(
                stateFolder: folder + "/state", runFolder: folder + "/run", cgroupParent: name, initPath: program))
        var configuration = ContainerConfiguration(
            id: name, layers: [folder + "/layer"], arguments: ["/program", "--version"])
        var mount = LaunchMount(.bind(source: program, propagation: .private, isRecursive: false), target: "/program")
        mount.isReadOnly = true
        (configuration.mounts, configuration.isTransient) = ([mount], true)
        configuration.seccompFilter = try SeccompProfile.containerDefault(capabilities: []).compiled()
        let container = try await runtime.create(configuration)
        // The kernel also mounts an overlay on a file system without whiteouts or attributes.
        try step("the file system of \(parent) cannot hold an overlay") {
            let root = "/proc/\(container.pid)/root"
            try checked(rename(root + "/folder/file", root + "/file"))
            try checked(rmdir(root + "/folder"))
            try checked(mkdir(root + "/folder", 0o755))
        }
        try await OwnThread.run("trial network") { try tryNetwork() }
        try await container.start()
        guard let end = try await container.wait(upTo: .seconds(timeoutSeconds)) else {
            throw Failure(.deadlineExceeded, "its program has not ended within \(timeoutSeconds) s")
        }
        if let failure = end.failure { throw failure }
        if end.exitCode != 0 { throw Failure(.internal, "its program exited with \(end.exitCode)") }
    }

    /// Leaves the calling thread in a new network namespace.
    private static func tryNetwork() throws {
        try step("cannot create a bridge and a veth pair") {
            try Namespaces.network.unshare()
            var netlink = try NetlinkSocket()
            let mac = MACAddress(container: IPv4Address(192, 0, 2, 1))
            try netlink.perform(.createBridge(name: "bridge", mac: mac, mtu: mtu))
            try netlink.perform(.createVeth(name: "near", mtu: mtu, peer: VethPeer(name: "far", mtu: mtu)))
        }
        try Firewall.applyBasicRules()
    }

    private static func step(_ fault: String, _ body: () throws -> Void) throws {
        do { try body() } catch { throw Failure(.failedPrecondition, "\(fault): \(error)") }
    }
}
