public import Primitives

extension Docker {
    /// The options after the path in `--tmpfs`: `size=64m,mode=1777,exec`. The default is `noexec`.
    public struct TmpfsText: Hashable, Sendable {
        public var sizeBytes: Int64?
        public var mode: UInt32?
        public var isReadOnly = false
        public var allowsExecution = false
        public var allowsSetUserID = false
        public var allowsDevices = false
        public var user: UInt32 = 0
        public var group: UInt32 = 0
        public var accessTimes = AccessTimes.relative
        public var hasFolderAccessTimes = true
        /// Options that are passed to the kernel verbatim, by name.
        public var others: [String: String] = [:]

        public enum AccessTimes: Hashable, Sendable {
            case relative, never, always
        }

        /// - Throws: ``Failure`` with code `invalidArgument`, quoting the unsupported option.
        public init(_ text: String, at target: String) throws(Failure) {
            for option in text.split(separator: ",") {
                let (name, value) = (String(option.prefix { $0 != "=" }), option.drop { $0 != "=" }.dropFirst())
                guard take(String(option)) || take(name, String(value)) else {
                    throw Failure(
                        .invalidArgument,
                        "Tmpfs \(target): the option \"\(option)\" is not supported: size, mode, uid, gid, nr_inodes, nr_blocks, "
                            + "mpol and flags such as ro, exec, suid, dev and noatime are")
                }
            }
        }

        private mutating func take(_ flag: String) -> Bool {
            switch flag {
            case "ro": isReadOnly = true
            case "rw": isReadOnly = false
            case "exec": allowsExecution = true
            case "noexec": allowsExecution = false
            case "suid": allowsSetUserID = true
            case "nosuid": allowsSetUserID = false
            case "dev": allowsDevices = true
            case "nodev": allowsDevices = false
            case "noatime": accessTimes = .never
            case "strictatime": accessTimes = .always
            case "atime", "relatime", "nostrictatime", "norelatime": accessTimes = .relative
            case "nodiratime": hasFolderAccessTimes = false
            case "diratime": hasFolderAccessTimes = true
            default: return Self.flagsWithoutEffect.contains(flag)
            }
            return true
        }

        /// Accepted and ignored: a tmpfs is neither written to disk nor shared with other namespaces.
        private static let flagsWithoutEffect: Set<String> = [
            "defaults", "async", "sync", "dirsync", "mand", "nomand", "private", "rprivate", "shared", "rshared",
            "slave", "rslave",
        ]

        /// A number that may end in k, m, g, t, p or e.
        private static func isCount(_ text: String) -> Bool {
            let digits = "kmgtpe".contains(text.lowercased().last ?? " ") ? text.dropLast() : text[...]
            return !digits.isEmpty && digits.utf8.allSatisfy { UInt8(ascii: "0")...UInt8(ascii: "9") ~= $0 }
        }

        private mutating func take(_ name: String, _ value: String) -> Bool {
            switch name {
            case "size" where value.last == "%" && Self.isCount(String(value.dropLast())): others[name] = value
            case "size":
                guard let bytes = Int64(byteOption: value) else { return false }
                sizeBytes = bytes
            case "nr_inodes" where Self.isCount(value), "nr_blocks" where Self.isCount(value): others[name] = value
            case "mpol" where !value.isEmpty: others[name] = value
            case "mode":
                guard let number = UInt32(value, radix: 8), number <= 0o7777 else { return false }
                mode = number
            case "uid":
                guard let number = UInt32(value), number <= Int32.max else { return false }
                user = number
            case "gid":
                guard let number = UInt32(value), number <= Int32.max else { return false }
                group = number
            default: return false
            }
            return true
        }
    }
}

extension Docker.ContainerCreate {
    /// The options of `--tmpfs`, by mount point.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, quoting what is wrong.
    public func tmpfsTexts() throws(Failure) -> [String: Docker.TmpfsText] {
        var texts: [String: Docker.TmpfsText] = [:]
        for (target, options) in (HostConfig?.Tmpfs ?? [:]).sorted(by: { $0.key < $1.key }) {
            texts[try Docker.Mount.cleaned(target)] = try Docker.TmpfsText(options, at: target)
        }
        return texts
    }
}
