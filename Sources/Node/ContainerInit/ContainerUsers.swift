import Glibc
import LaunchProtocol
import LinuxSystem

/// A container's user namespace, held by its supervisor.
///
/// A helper process creates it, and in it the network, ipc and uts namespaces, over which the container's capabilities
/// then hold. The stage joins those three, builds the mounts as the node's root, and enters the user namespace last.
final class ContainerUsers {
    let range: IDRange
    let namespace: SharedDescriptor
    let helper: Int32
    /// The helper exits when this socket closes.
    private var leash: SharedDescriptor?
    /// Holds the lock on the range; nil if the namespace is another container's.
    private let claim: SharedDescriptor?

    /// A container that joins namespaces of another shares its user namespace too.
    init(_ configuration: LaunchConfiguration, creating others: Namespaces) throws(LaunchFailure) {
        let owner = try Self.owner(among: configuration.namespaces)
        let range: IDRange
        let claim: SharedDescriptor?
        if let owner {
            (range, claim) = (owner.range, nil)
        } else {
            let free = try Self.claimRange(in: configuration.idRanges)
            (range, claim) = (free.range, free.lock)
        }
        let (helper, leash) = try mapping("the kernel creates none (see user.max_user_namespaces)") {
            () throws(Errno) in
            try Self.startHelper(range, joining: owner?.pid, creating: others)
        }
        namespace = try during("record the user namespace") { () throws(Errno) in
            let record = configuration.stateFolder + "/" + LaunchConfiguration.idMapFile
            try File.replace(record, with: Array(range.map.utf8), isDurable: false)
            return SharedDescriptor(try File.open("/proc/\(helper)/ns/user", O_RDONLY))
        }
        self.range = range
        self.claim = claim
        self.helper = helper
        self.leash = leash
    }

    /// Call once the stage has joined the helper's namespaces.
    func dismissHelper() { leash = nil }

    private static func owner(among sources: ContainerNamespaces) throws(LaunchFailure) -> (pid: Int32, range: IDRange)?
    {
        var owner: (pid: Int32, range: IDRange)?
        for case .ofProcess(let pid) in [sources.network, sources.process, sources.interProcess, sources.hostname] {
            let map = try during("join process", "\(pid)") { () throws(Errno) in try users(of: pid).map }
            guard let range = IDRange(map: map), range == (owner?.range ?? range) else {
                throw LaunchFailure(userNamespace: "it joins a container that is in another one, or in the node's")
            }
            owner = (pid, range)
        }
        return owner
    }

    /// A container's user namespace and its map. Before its start, a container is only in the network that this owns.
    private static func users(of pid: Int32) throws(Errno) -> (namespace: SharedDescriptor, map: String) {
        let (map, own) = (try File.readText("/proc/\(pid)/uid_map"), try File.readText("/proc/self/uid_map"))
        let link = try File.open("/proc/\(pid)/ns/" + (map == own ? "net" : "user"), O_RDONLY)
        if map != own { return (SharedDescriptor(link), map) }
        // NS_GET_USERNS and NS_GET_OWNER_UID of ioctl_ns(2). The helper has created it as the root of its range.
        let users = SharedDescriptor(OwnedDescriptor(adopting: try checked(ioctl(link.number, UInt(0xb701), 0))))
        var creator: uid_t = 0
        try checked(ioctl(users.descriptor.number, UInt(0xb704), &creator))
        return (users, "0 \(creator) \(IDRange.count)")
    }

    /// Each range is one byte of the file, which the kernel unlocks when its supervisor exits.
    private static func claimRange(in path: String) throws(LaunchFailure) -> (range: IDRange, lock: SharedDescriptor) {
        let file = try during("open", path) { () throws(Errno) in
            SharedDescriptor(try File.open(path, O_RDWR | O_CREAT, mode: 0o600))
        }
        let count = UInt32(IDRange.slots.count)
        let first = UInt32.random(in: 0..<count)
        for step in 0..<count {
            let slot = IDRange.slots.lowerBound + (first + step) % count
            let number = file.descriptor.number
            if lseek(number, off_t(slot), SEEK_SET) != -1, lockf(number, F_TLOCK, 1) == 0 {
                return (IDRange(slot: slot), file)
            }
        }
        throw LaunchFailure(userNamespace: "all \(count) ranges of ids are in use on this node")
    }

    private static func startHelper(
        _ range: IDRange, joining owner: Int32?, creating others: Namespaces
    ) throws(Errno) -> (Int32, SharedDescriptor) {
        let pair = try MessageSocket.makePair()
        let near = pair.first
        let far = pair.second
        let pid = try fork(far, closing: near.descriptor.number, range, owner, others)
        func awaitStep() throws(Errno) {
            guard let code = try near.receive(maximumBytes: 8)?.bytes.first else { throw .noSuchProcess }
            if code != 0 { throw Errno(Int32(code)) }
        }
        try awaitStep()
        // The maps come first: the kernel gives the files of a new network namespace to the root that they name.
        for name in ["uid_map", "gid_map"] where owner == nil { try File.writeValue("/proc/\(pid)/\(name)", range.map) }
        try near.send([0])
        try awaitStep()
        return (pid, SharedDescriptor(try near.descriptor.duplicate()))
    }

    /// The helper answers each step with an errno.
    private static func fork(
        _ channel: consuming MessageSocket, closing other: Int32, _ range: IDRange, _ owner: Int32?,
        _ others: Namespaces
    ) throws(Errno) -> Int32 {
        let child = try ChildProcess.fork {
            close(other)
            do throws(Errno) {
                if let owner {
                    let joined = try users(of: owner).namespace
                    try Namespaces.user.enter(joined.descriptor)
                } else {
                    // The kernel charges inotify watches and the like to the namespace's creator.
                    try CurrentProcess.become(
                        user: range.root, group: range.root, groups: [],
                        capabilities: try CurrentProcess.permittedCapabilities())
                    try Namespaces.user.unshare()
                }
                try channel.send([0])
                _ = try channel.receive(maximumBytes: 8)
                try others.unshare()
                try channel.send([0])
                _ = try channel.receive(maximumBytes: 8)
            } catch { try? channel.send([UInt8(clamping: error.rawValue)]) }
            _exit(0)
        }
        return child.pid
    }
}

/// Runs a step whose failure means that the container cannot have a user namespace on this node.
func mapping<Result>(_ fault: String, _ body: () throws(Errno) -> Result) throws(LaunchFailure) -> Result {
    do throws(Errno) {
        return try body()
    } catch {
        let isBeyond = error.rawValue == EOVERFLOW
        throw LaunchFailure(
            userNamespace: "\(fault): " + (isBeyond ? "an id is above \(IDRange.count - 1)" : "\(error)"))
    }
}
