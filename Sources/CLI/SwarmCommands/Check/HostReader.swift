import Foundation
import Glibc
import HostCheck
import LinuxSystem
import NIOSSL
import Primitives

/// Collects the readings of this host. Unreadable values count as healthy, so that a non-root user still gets the other
/// results.
struct HostReader {
    let stateFolder: String

    func read() -> HostReadings {
        var host = HostReadings()
        host.isRoot = geteuid() == 0
        readKernel(&host)
        readNetwork(&host)
        let programs = HostReader.programs()
        host.engines = Set(HostReadings.OtherEngine.allCases.filter { programs.contains($0.rawValue) })
        host.clock = HostReadings.Clock(time: Clock.wallTime, keeper: HostReader.keeper(ofClock: programs))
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

    // MARK: The kernel

    private func readKernel(_ host: inout HostReadings) {
        let release = HostReader.text("/proc/sys/kernel/osrelease").trimmingCharacters(in: .whitespacesAndNewlines)
        host.kernel = KernelVersion(release: release) ?? host.kernel
        host.hostname = HostReader.text("/proc/sys/kernel/hostname").trimmingCharacters(in: .whitespacesAndNewlines)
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
        host.cgroups = HostReader.cgroups()
        let container = HostReader.text("/run/systemd/container").trimmingCharacters(in: .whitespacesAndNewlines)
        host.container = container.isEmpty ? nil : container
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
        "net.netfilter.nf_conntrack_max",
    ]

    private static func setting(_ name: String) -> Int64? {
        text("/proc/sys/" + name.replacing(".", with: "/")).words.first.flatMap { Int64($0) }
    }

    // MARK: Other readings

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

    /// The file system that holds the state directory, or would hold it.
    private func disk() -> HostReadings.Disk? {
        var folder = stateFolder
        while !File.isDirectory(folder), folder.count > 1 { folder = (folder as NSString).deletingLastPathComponent }
        var room = statvfs()
        guard folder.hasPrefix("/"), statvfs(folder, &room) == 0 else { return nil }
        let mounts = ((try? MountInfo.ofProcess("self")) ?? []).filter { mount in
            folder == mount.mountPoint || folder.hasPrefix(mount.mountPoint == "/" ? "/" : mount.mountPoint + "/")
        }
        // If several mounts share a mount point, the last one is visible.
        let mount = mounts.enumerated().max { ($0.1.mountPoint.count, $0.0) < ($1.1.mountPoint.count, $1.0) }?.element
        let block = UInt64(room.f_frsize)
        return HostReadings.Disk(
            path: stateFolder, kind: mount?.fileSystem ?? "", freeBytes: UInt64(room.f_bavail) * block,
            totalBytes: UInt64(room.f_blocks) * block, freeFiles: UInt64(room.f_favail),
            totalFiles: UInt64(room.f_files), namesFileTypes: HostReader.namesFileTypes(folder),
            isReadOnly: room.f_flag & UInt(ST_RDONLY) != 0)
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
