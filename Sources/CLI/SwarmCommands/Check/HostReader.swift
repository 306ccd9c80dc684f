import ClusterModel
import DeviceInterface
import FoundationEssentials
import Glibc
import HostCheck
import LinuxSystem
import NIOSSL
import Operations
import Primitives
import StackClient
import SwarmClient

/// Collects the readings of this host. Unreadable values count as healthy, so that a non-root user still gets the other
/// results.
struct HostReader {
    let stateFolder: String

    func read() -> HostReadings {
        var host = HostReadings()
        host.isRoot = geteuid() == 0
        readKernel(&host)
        readNetwork(&host)
        readDevices(&host)
        let programs = HostReader.programs()
        host.engines = Set(HostReadings.OtherEngine.allCases.filter { programs.contains($0.rawValue) })
        host.clock = HostReadings.Clock(time: Clock.wallTime, keeper: HostReader.keeper(ofClock: programs))
        // A container has the clock and the modules of its host.
        if host.container != nil { (host.clock.keeper, host.hasLostModules) = (.somebody, false) }
        if host.isRoot { host.trial = HostReader.trial(in: nearestFolder) }
        host.rootEnd = HostReader.end(ofRoots: HostReader.text(stateFolder + "/identity/roots.pem"))
        if let disk = disk() { host.disk = disk }
        for name in HostReader.settings { host.settings[name] = HostReader.setting(name) }
        var limit = rlimit()
        if getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 {
            host.openFiles = Int64(clamping: limit.rlim_max)
        }
        return host
    }

    static func text(_ path: String) -> String { (try? File.readText(path)) ?? "" }

    static var hostname: String { text("/proc/sys/kernel/hostname").trimmed }

    // MARK: The kernel

    private func readKernel(_ host: inout HostReadings) {
        let release = HostReader.text("/proc/sys/kernel/osrelease").trimmed
        host.kernel = KernelVersion(release: release) ?? host.kernel
        host.hostname = HostReader.hostname
        let folder = "/lib/modules/\(release)"
        // A kernel without module support is assumed to have everything built in.
        if File.exists("/proc/modules") {
            host.hasLostModules = !File.exists(folder)
            let known = Set(
                ["builtin", "dep"].flatMap { HostReader.modules(HostReader.text("\(folder)/modules.\($0)")) })
            host.missingParts =
                known.isEmpty
                ? []
                : KernelPart.allCases.filter { part in
                    !known.contains(part.rawValue) && !File.exists("/sys/module/\(part.rawValue)")
                }
        }
        host.hasTUNDevice = HostReader.hasTUNDevice(isRoot: host.isRoot)
        host.cgroups = HostReader.cgroups()
        host.nestingObstacle = OuterNamespace.current?.obstacle
        let hasParser = ["/usr/sbin", "/sbin", "/usr/bin"].contains { File.exists($0 + "/apparmor_parser") }
        host.appArmor = !File.exists("/sys/kernel/security/apparmor") ? .off : hasParser ? .usable : .withoutParser
        let container = HostReader.text("/run/systemd/container").trimmed
        host.container = container.isEmpty ? OuterNamespace.current.map { _ in "unprivileged" } : container
        let source = try? File.open("/dev/random", O_RDONLY | O_NONBLOCK)
        host.hasRandomNumbers = (try? source?.read(upTo: 1))?.isEmpty == false
        host.entropyBits = Int(HostReader.setting("kernel.random.entropy_avail") ?? 256)
    }

    /// The names in `modules.dep` and `modules.builtin`: `kernel/net/bridge/bridge.ko: …`. Hyphens are normalized to
    /// underscores.
    static func modules(_ text: String) -> [String] {
        text.split(separator: "\n").compactMap { line in
            let path = line.prefix { $0 != ":" }
            let name = path.split(separator: "/").last?.prefix { $0 != "." }
            return name.map { String($0).replacing("-", with: "_") }
        }
    }

    private static func cgroups() -> HostReadings.Cgroups {
        switch try? CgroupLayout.ofThisNode() {
        case nil: .none
        case .unified(let root): .version2(controllers: Set(text(root + "/cgroup.controllers").words))
        case .legacy(let hierarchies, _): .version1(controllers: Set(hierarchies.flatMap(\.controllers)))
        }
    }

    private static let settings = [
        "fs.inotify.max_user_instances", "fs.inotify.max_user_watches", "kernel.pid_max", "net.ipv4.ip_forward",
        "net.netfilter.nf_conntrack_max", "user.max_user_namespaces",
    ]

    private static func setting(_ name: String) -> Int64? {
        text("/proc/sys/" + name.replacing(".", with: "/")).words.first.flatMap { Int64($0) }
    }

    // MARK: Other readings

    private func readDevices(_ host: inout HostReadings) {
        let catalog: DeviceCatalog = DeviceFolders().read()
        host.deviceNames = catalog.names
        if let card = host.deviceNames.first(where: { $0.hasPrefix(DeviceRequest.nvidiaKind + "=") }) {
            host.nvidiaDeviceFiles = (try? catalog.edits(for: [card]).devicePaths) ?? []
        }
        // Another user may be unable to read a sound file.
        guard host.isRoot else { return }
        host.deviceFaults = catalog.faults.map(\.description)
        host.hasNVIDIADriver = File.exists("/dev/nvidiactl")
    }

    /// The program names of all processes, truncated to 15 characters.
    private static func programs() -> Set<String> {
        let processes = ((try? File.names(in: "/proc")) ?? []).filter { Int32($0) != nil }
        return Set(processes.compactMap { text("/proc/\($0)/comm").split(separator: "\n").first.map(String.init) })
    }

    /// Derives the synchronization state from the running programs. systemd-timesyncd creates a file once it has
    /// reached a server.
    private static func keeper(ofClock programs: Set<String>) -> HostReadings.Clock.Keeper {
        let isKept =
            !programs.isDisjoint(with: ["chronyd", "ntpd", "ntp-daemon"])
            || File.exists("/run/systemd/timesync/synchronized")
        if isKept { return .somebody }
        return programs.contains("systemd-timesyn") ? .silent("systemd-timesyncd") : .nobody
    }

    /// Returns the latest expiry, because there are several roots during a rotation.
    static func end(ofRoots text: String) -> Timestamp? {
        let roots = (try? NIOSSLCertificate.fromPEMBytes(Array(text.utf8))) ?? []
        return roots.map { Timestamp(nanoseconds: 0) + .seconds(Int64($0.notValidAfter)) }.max()
    }

    /// The state directory, or its nearest parent that exists.
    private var nearestFolder: String {
        var folder =
            stateFolder.hasPrefix("/") ? stateFolder : FileManager.default.currentDirectoryPath + "/" + stateFolder
        while !File.isDirectory(folder), folder.count > 1 {
            folder = String(
                folder.prefix(upTo: folder.dropLast().lastIndex(of: "/").map(folder.index(after:)) ?? folder.startIndex)
            )
        }
        return folder
    }

    /// The file system that holds the state directory, or would hold it.
    private func disk() -> HostReadings.Disk? {
        let folder = nearestFolder
        guard stateFolder.hasPrefix("/"), let room = try? DiskRoom(at: folder) else { return nil }
        let mounts = ((try? MountInfo.ofProcess("self")) ?? []).filter { mount in
            folder == mount.mountPoint || folder.hasPrefix(mount.mountPoint == "/" ? "/" : mount.mountPoint + "/")
        }
        // If several mounts share a mount point, the last one is visible.
        let mount = mounts.enumerated().max { ($0.1.mountPoint.count, $0.0) < ($1.1.mountPoint.count, $1.0) }?.element
        return HostReadings.Disk(
            path: stateFolder, kind: mount?.fileSystem ?? "", freeBytes: room.freeBytes, totalBytes: room.totalBytes,
            freeFiles: room.freeInodes, totalFiles: room.totalInodes, namesFileTypes: HostReader.namesFileTypes(folder),
            isReadOnly: room.isReadOnly)
    }

    private static func namesFileTypes(_ folder: String) -> Bool {
        guard let open = opendir(folder) else { return true }
        defer { closedir(open) }
        // There is always at least the `.` entry.
        return readdir(open).map { Int($0.pointee.d_type) != DT_UNKNOWN } ?? true
    }
}

extension String {
    fileprivate var words: [String] { split(whereSeparator: \.isWhitespace).map(String.init) }
}

extension HostReader {
    private func readNetwork(_ host: inout HostReadings) {
        host.interfaces = HostReader.interfaces()
        host.membership = HostReadings.Membership(settings: HostReader.text(stateFolder + "/identity/node.conf"))
        host.sockets = HostReader.sockets()
        // "HAProxy version 2.6.12-1 2023/10/11"
        host.haproxy = HostReader.output(of: ["haproxy", "-v"], local: ["/usr/local/sbin/"])?.words.dropFirst(2).first
            .flatMap {
                KernelVersion(release: $0)
            }
        // "restic 0.14.0 compiled with go1.19.8 on linux/amd64"
        host.restic = HostReader.output(of: ["restic", "version"], local: ["/usr/local/sbin/", "/usr/local/bin/"])?
            .words.dropFirst().first.flatMap {
                KernelVersion(release: $0)
            }
        host.nameservers = HostReader.text("/etc/resolv.conf").split(separator: "\n").count {
            $0.hasPrefix("nameserver")
        }
        host.ruleset = nil
        guard host.isRoot else { return }
        host.ruleset = HostReader.output(of: ["nft", "list", "ruleset"])
        host.takesEgressRules =
            host.ruleset == nil || HostReader.output(of: ["nft", "--check", Shortfall.egressTrial]) != nil
        // Listing the rules would load the iptables modules, so check for tables first.
        if !HostReader.text("/proc/net/ip_tables_names").isEmpty {
            host.hasLegacyRules = HostReader.output(of: ["iptables-legacy-save"])?.contains("\n-A") == true
        }
    }

    private static func interfaces() -> [HostReadings.Interface] {
        guard var netlink = try? NetlinkSocket(), let links = try? netlink.links(), let known = try? netlink.addresses()
        else { return [] }
        let table = text("/proc/net/if_inet6").split(separator: "\n").map { $0.split(separator: " ") }
        return links.filter { $0.name != "lo" && !KernelNames.isInner(link: $0.name) }.map { link in
            let ipv4 = known.filter { $0.link == link.index && $0.address.value >> 16 != 0xa9fe }
            // "ADDRESS LINK PREFIX SCOPE FLAGS NAME", in hexadecimal; scope 0 is global.
            let ipv6 = table.filter { $0.count > 5 && $0[5] == link.name && Int($0[3], radix: 16) == 0 }
                .compactMap { UInt128($0[0], radix: 16) }
            return HostReadings.Interface(
                name: link.name, mtu: Int(link.mtu),
                addresses: ipv4.map { .v4($0.address) } + ipv6.map { .v6(IPv6Address(value: $0)) })
        }
    }

    // MARK: Ports

    private static func sockets() -> [HostReadings.Listener] {
        var found: [(kind: HostReadings.Listener.Kind, port: UInt16, inode: String)] = []
        for kind in [HostReadings.Listener.Kind.tcp, .udp] {
            for table in [kind.rawValue, kind.rawValue + "6"] {
                found += listeners(text("/proc/net/\(table)"), kind).map { (kind, $0.port, $0.inode) }
            }
        }
        if found.isEmpty { return [] }
        let owners = owners(of: Set(found.map { "socket:[\($0.inode)]" }))
        return found.map { .init($0.kind, $0.port, program: owners["socket:[\($0.inode)]"]) }
    }

    /// Returns the listening sockets of a table in the format of proc_net_tcp.txt.
    static func listeners(_ table: String, _ kind: HostReadings.Listener.Kind) -> [(port: UInt16, inode: String)] {
        table.split(separator: "\n").dropFirst().compactMap { line in
            let fields = line.split(separator: " ")
            guard fields.count > 9, kind == .udp || fields[3] == "0A",
                let port = fields[1].split(separator: ":").last.flatMap({ UInt16($0, radix: 16) })
            else { return nil }
            return (port, String(fields[9]))
        }
    }

    /// Returns the name of the program that has each socket open.
    private static func owners(of sockets: Set<String>) -> [String: String] {
        var owners: [String: String] = [:]
        for process in ((try? File.names(in: "/proc")) ?? []) where Int32(process) != nil {
            for number in (try? File.names(in: "/proc/\(process)/fd")) ?? [] {
                let target = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(process)/fd/\(number)")
                // HAProxy shares the front door's sockets.
                guard let target, sockets.contains(target), owners[target] != HostReadings.doorKeeper else { continue }
                owners[target] = text("/proc/\(process)/comm").split(separator: "\n").first.map(String.init)
            }
        }
        return owners
    }

    /// Returns a program's output; nil if it is missing or fails.
    /// - Parameter local: the folders in which swarmd looks for the program before the distribution's.
    private static func output(of arguments: [String], local: [String] = []) -> String? {
        let places = (local + ["/usr/sbin/", "/usr/bin/", "/sbin/", "/bin/"]).map { $0 + arguments[0] }
        guard let path = places.first(where: File.exists), let program = try? File.open(path, File.pathOnly),
            let null = try? File.open("/dev/null", O_RDWR), let output = try? File.inMemory(named: "output", [])
        else { return nil }
        let child = try? ChildProcess.spawn(
            program, arguments: arguments, environment: ["PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"],
            descriptors: [null.number, output.number, null.number])
        guard let child, (try? ChildProcess.wait(child)) == .exited(code: 0) else { return nil }
        return try? File.readText(output.path, maximumBytes: CommandLimits.rulesetBytes)
    }
}
