import ClusterModel
import Glibc
package import LinuxSystem
package import SettingParsers

/// The mount(2) arguments for a volume of the `local` driver.
///
/// Options that mount(8) interprets itself become flags or are dropped; the file system gets the rest.
package struct MountArguments: Hashable {
    package var source: String
    package var fileSystem: String
    var flags: MountFlags
    /// The propagation type, set by a separate call. Nil inherits it from the parent mount.
    package var propagation: MountFlags?
    /// The options passed to the file system, such as `addr=10.0.0.1` and `vers=4`.
    package var data: [String]
    /// The source is a file that holds the file system.
    var usesLoopDevice: Bool

    /// - Parameter isFile: whether the device is a regular file, which needs a loop device whatever the options say.
    package init(_ mount: LocalVolumeMount, isFile: Bool = false) {
        source = mount.device
        fileSystem = mount.fileSystem
        flags = []
        data = []
        usesLoopDevice = false
        for option in MountArguments.split(mount) {
            if let (flag, isSet) = MountArguments.flags[option] {
                if isSet { flags.insert(flag) } else { flags.remove(flag) }
            } else if let shared = MountArguments.propagations[option] {
                propagation = shared
            } else if option == "loop" {
                usesLoopDevice = true
            } else if !MountArguments.isForOthers(option) {
                data.append(option)
            }
        }
        if let size = mount.sizeBytes { data.append("size=\(size)") }
        if isFile, !flags.contains(.bind) { usesLoopDevice = true }
    }

    /// Splits the options at commas. In a CIFS password, two commas stand for one, and the kernel needs both.
    private static func split(_ mount: LocalVolumeMount) -> [String] {
        let isCIFS = cifsTypes.contains(mount.fileSystem)
        var options: [String] = []
        var parts = mount.options.split(separator: ",", omittingEmptySubsequences: false)[...]
        while var option = parts.popFirst().map(String.init) {
            while isCIFS, option.hasPrefix("pass"), parts.count >= 2, parts.first == "" {
                parts.removeFirst()
                option += ",," + parts.removeFirst()
            }
            if !option.isEmpty { options.append(option) }
        }
        return options
    }

    private static let cifsTypes = ["cifs", "smb3"]

    var isCIFS: Bool { MountArguments.cifsTypes.contains(fileSystem) }
    var isNFS: Bool { fileSystem == "nfs" || fileSystem == "nfs4" }

    /// Whether an option is meant only for mount(8) or systemd; a file system would reject it.
    private static func isForOthers(_ option: String) -> Bool {
        let names = ["defaults", "auto", "noauto", "user", "nouser", "users", "owner", "group", "_netdev", "nofail"]
        return names.contains(option) || option.hasPrefix("x-") || option.hasPrefix("X-")
            || option.hasPrefix("comment=")
    }

    /// The flag that each option sets or clears.
    private static let flags: [String: (MountFlags, Bool)] = [
        "ro": (.readOnly, true), "rw": (.readOnly, false), "nosuid": (.noSetUserID, true),
        "suid": (.noSetUserID, false),
        "nodev": (.noDevices, true), "dev": (.noDevices, false), "noexec": (.noExecution, true),
        "exec": (.noExecution, false), "sync": (.synchronous, true), "async": (.synchronous, false),
        "dirsync": (.synchronousFolders, true), "mand": (.mandatoryLocks, true), "nomand": (.mandatoryLocks, false),
        "noatime": (.noAccessTimes, true), "atime": (.noAccessTimes, false),
        "nodiratime": (.noFolderAccessTimes, true), "diratime": (.noFolderAccessTimes, false),
        "relatime": (.relativeAccessTimes, true), "norelatime": (.relativeAccessTimes, false),
        "strictatime": (.strictAccessTimes, true), "nostrictatime": (.strictAccessTimes, false), "bind": (.bind, true),
        "rbind": ([.bind, .recursive], true), "silent": (.silent, true), "loud": (.silent, false),
    ]

    private static let propagations: [String: MountFlags] = [
        "private": .private, "rprivate": [.private, .recursive], "shared": .shared,
        "rshared": [.shared, .recursive], "slave": .slave, "rslave": [.slave, .recursive],
        "unbindable": .unbindable, "runbindable": [.unbindable, .recursive],
    ]

    // MARK: Addresses

    /// The server name to resolve, because the kernel does no DNS lookups.
    ///
    /// Taken from `addr=`, as in Docker, or else from the device.
    package var server: String? {
        guard isNFS || isCIFS else { return nil }
        if let named = data.first(where: MountArguments.isAddress) {
            return named.split(separator: "=", maxSplits: 1).dropFirst().first.map(String.init)
        }
        let host = isCIFS ? source.drop { $0 == "/" || $0 == "\\" }.prefix { $0 != "/" && $0 != "\\" } : nfsHost
        let name = host.filter { $0 != "[" && $0 != "]" }
        return name.isEmpty ? nil : String(name)
    }

    /// The host in `HOST:/PATH`; an IPv6 address is in brackets.
    private var nfsHost: Substring {
        if source.hasPrefix("["), let end = source.firstIndex(of: "]") { return source[..<end] }
        return source.contains(":") ? source.prefix { $0 != ":" } : ""
    }

    private static func isAddress(_ option: String) -> Bool { option.hasPrefix("addr=") || option.hasPrefix("ip=") }

    /// Sets the server's resolved address in the options.
    mutating func setAddress(_ address: String) {
        guard let position = data.firstIndex(where: MountArguments.isAddress) else {
            data.append("addr=\(address)")
            return
        }
        data[position] = data[position].prefix { $0 != "=" } + "=" + address
    }

    // MARK: Text

    /// The equivalent mount(8) command, with passwords masked.
    package var description: String {
        var options = data.map { option in
            let name = option.prefix { $0 != "=" }
            return name.hasPrefix("pass") && name != option ? "\(name)=***" : option
        }
        if flags.contains(.readOnly) { options.insert("ro", at: 0) }
        if flags.contains(.bind) { options.insert(flags.contains(.recursive) ? "rbind" : "bind", at: 0) }
        if usesLoopDevice { options.insert("loop", at: 0) }
        let type = flags.contains(.bind) ? "" : "-t \(fileSystem) "
        // mount(8) wants the server before the path; the kernel takes it from the options.
        let device = source.hasPrefix(":") ? (server ?? "") + source : source
        return "mount \(type)\(options.isEmpty ? "" : "-o \(options.joined(separator: ",")) ")\(device)"
    }
}
