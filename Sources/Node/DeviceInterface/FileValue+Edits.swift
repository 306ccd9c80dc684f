import LaunchProtocol
import LinuxSystem

/// Reads `containerEdits`. It refuses `intelRdt` and `netDevices`, like any other key that would have no effect.
extension FileValue {
    func edits() throws(FileDefect) -> ContainerEdits {
        try check(keys: ["env", "deviceNodes", "deviceCgroupRules", "mounts", "additionalGids", "hooks"])
        var edits: ContainerEdits = ContainerEdits()
        edits.environment = try list("env") { (item) throws(FileDefect) in try item.variable() }
        edits.nodes = try list("deviceNodes") { (item) throws(FileDefect) in try item.deviceNode() }
        edits.rules = try list("deviceCgroupRules") { (item) throws(FileDefect) in try item.rule() }
        edits.mounts = try list("mounts") { (item) throws(FileDefect) in try item.mount() }
        edits.groups = try list("additionalGids") { (item) throws(FileDefect) in try item.number() }
        edits.groups.removeAll { $0 == 0 }
        edits.hooks = try list("hooks") { (item) throws(FileDefect) in try item.hook() }
        return edits
    }

    private func deviceNode() throws(FileDefect) -> ContainerEdits.Node {
        try check(keys: ["path", "hostPath", "type", "major", "minor", "fileMode", "permissions", "uid", "gid"])
        let path: String = try required("path").path()
        let major: UInt32? = try self["major"]?.number()
        // Go's file modes have the file's type in their upper bits.
        let mode: UInt32? = try self["fileMode"]?.number(in: 0...UInt32.max)
        return ContainerEdits.Node(
            path: path, hostPath: try text("hostPath").isEmpty ? path : required("hostPath").path(),
            kind: try text("type").isEmpty ? nil : required("type").deviceKind(), major: major == 0 ? nil : major,
            minor: try self["minor"]?.number() ?? 0, mode: mode.map { $0 & 0o777 }, access: try access(),
            user: try self["uid"]?.number(), group: try self["gid"]?.number())
    }

    private func rule() throws(FileDefect) -> DeviceRule {
        try check(keys: ["type", "major", "minor", "permissions"])
        let minor: FileValue = try required("minor")
        return DeviceRule(
            try required("type").deviceKind(), try required("major").number(in: 1...UInt32(Int32.max)),
            try minor.text() == "-1" ? nil : minor.number(), try access())
    }

    private func deviceKind() throws(FileDefect) -> DeviceRule.Kind {
        switch try text() {
        case "c", "u": return .character
        case "b": return .block
        default: throw defect("must be c or b")
        }
    }

    private func access() throws(FileDefect) -> DeviceRule.Access {
        let letters: String = try text("permissions")
        if letters == "none" { return [] }
        var access: DeviceRule.Access = letters.isEmpty ? .all : []
        for letter in letters {
            switch letter {
            case "r": access.insert(.read)
            case "w": access.insert(.write)
            case "m": access.insert(.makeNode)
            default: throw defect("has permissions other than r, w and m, or none")
            }
        }
        return access
    }

    private func mount() throws(FileDefect) -> LaunchMount {
        try check(keys: ["hostPath", "containerPath", "type", "options"])
        let options: [String] = try list("options") { (item) throws(FileDefect) in try item.text() }
        let isBind: Bool = try ["", "bind"].contains(text("type")) || options.contains { $0.hasSuffix("bind") }
        guard isBind else { throw defect("is not a bind, which is the only type that is supported") }
        var propagation: LaunchMount.Propagation = .private
        var restrictions: LaunchMount.Restrictions = []
        for option in options {
            switch option {
            case "bind", "rbind", "ro", "rw", "suid", "dev", "exec": break
            case "nosuid": restrictions.insert(.noSetUserID)
            case "nodev": restrictions.insert(.noDevices)
            case "noexec": restrictions.insert(.noExecution)
            case "private", "rprivate": propagation = .private
            case "slave", "rslave": propagation = .slave
            case "shared", "rshared": propagation = .shared
            default: throw defect("has the option \(option), which is not supported")
            }
        }
        let source: String = try required("hostPath").path()
        var mount: LaunchMount = LaunchMount(
            .bind(source: source, propagation: propagation, isRecursive: options.contains("rbind")),
            target: try required("containerPath").path(), isReadOnly: options.contains("ro"))
        mount.restrictions = restrictions
        guard !mount.isRefused else { throw defect("would replace \(mount.target), which is the runtime's own") }
        return mount
    }

    private func hook() throws(FileDefect) -> LaunchHook {
        try check(keys: ["hookName", "path", "args", "env", "timeout"])
        let name: FileValue = try required("hookName")
        let place: LaunchHook.Place
        switch try name.text() {
        case "createContainer": place = .container
        case "createRuntime", "prestart": place = .node
        default: throw name.defect("must be createContainer, createRuntime or prestart")
        }
        let timeout: UInt32? = try self["timeout"]?.number(in: 1...DeviceFileLimits.hookSecondsMax)
        return LaunchHook(
            place, path: try required("path").path(),
            arguments: try list("args") { (item) throws(FileDefect) in try item.text() },
            environment: try list("env") { (item) throws(FileDefect) in try item.variable() },
            timeoutSeconds: timeout ?? DeviceFileLimits.hookSecondsDefault)
    }
}
