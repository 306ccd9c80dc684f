import Glibc
import LinuxSystem
import Primitives
import SwarmClient

/// The directory of a lab, and the paths of its files.
struct LabFolder {
    static let standard = "/run/swarm-lab"

    /// Absolute, without a trailing slash.
    let path: String

    /// - Throws: ``Failure`` when a socket's path below the folder would be longer than the kernel takes.
    init(_ path: String) throws {
        var absolute = try LabFolder.absolute(path)
        while absolute.count > 1 && absolute.hasSuffix("/") { absolute.removeLast() }
        self.path = absolute
        let longest = "\(absolute)/n999/swarm.sock"
        // sun_path holds 108 bytes with the final zero (unix(7)).
        guard longest.utf8.count < 108 else {
            throw Failure(
                .invalidArgument,
                "the folder \(absolute) is too long for a socket in it (\(longest.utf8.count) of 107 bytes): "
                    + "choose a shorter one with --dir")
        }
    }

    /// Makes a path absolute, because the lab's daemons have a different working directory.
    static func absolute(_ path: String) throws -> String {
        if path.hasPrefix("/") { return path }
        guard let current = getcwd(nil, 0) else { throw Failure(.internal, "the current folder is gone") }
        defer { free(current) }
        return String(cString: current) + "/" + path
    }

    func node(_ name: String) -> String { "\(path)/\(name)" }
    func socket(_ name: String) -> String { "\(path)/\(name)/swarm.sock" }
    func log(_ name: String) -> String { "\(path)/\(name)/swarmd.log" }
    var supervisorLog: String { "\(path)/lab.log" }
    var supervisorPID: String { "\(path)/lab.pid" }
    var readyMark: String { "\(path)/ready" }
    var settings: String { "\(path)/lab.conf" }
    /// Exists if the folder had files before the lab.
    var sharedMark: String { "\(path)/lab.shared" }
    /// Crashes of daemons, a line each.
    var crashes: String { "\(path)/crashes" }

    /// The parent of all the lab's cgroups in each hierarchy.
    var cgroupParent: String {
        var hash: UInt64 = 0xcbf2_9ce4_8422_2325
        for byte in path.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3 }
        return "/swarm-lab-" + String(hash & 0xffff_ffff, radix: 36)
    }

    /// Whether the process is this lab's supervisor. The PID may have been reused.
    func isSupervisor(_ pid: pid_t) -> Bool {
        let arguments = LabFolder.read("/proc/\(pid)/cmdline")?.split(separator: "\0").map(String.init) ?? []
        return arguments.contains("supervise") && arguments.last == path
    }

    func exists(_ file: String) -> Bool { access(file, F_OK) == 0 }

    static func read(_ file: String) -> String? { try? File.readText(file, maximumBytes: .max) }

    /// Reads a one-line file, without surrounding whitespace.
    static func word(_ file: String) -> String? { read(file).map { String($0.stripped) } }

    static func write(_ text: String, to file: String) throws {
        guard let stream = fopen(file, "we") else {
            throw Failure(.internal, "cannot write \(file): \(Tool.errorText())")
        }
        defer { fclose(stream) }
        guard fputs(text, stream) >= 0, fflush(stream) == 0 else {
            throw Failure(.internal, "cannot write \(file): \(Tool.errorText())")
        }
    }

    static func makeFolder(_ path: String) throws {
        if mkdir(path, 0o755) != 0 && errno != EEXIST {
            throw Failure(.internal, "cannot make the folder \(path): \(Tool.errorText())")
        }
    }
}

/// The addresses of a lab: .1 is this machine, .2 outside, .3 the registry, .11… the nodes.
struct LabNetwork {
    /// The first three bytes of a /24 (`10.213.47`), or the beginning of a /64 (`fd00:47`) for IPv6-only hosts.
    let prefix: String

    var isIPv6: Bool { prefix.contains(":") }
    /// The address family for nft(8) rules.
    var family: String { isIPv6 ? "ip6" : "ip" }
    var subnet: String { isIPv6 ? "\(prefix)::/64" : "\(prefix).0/24" }

    func address(_ number: Int) -> String { isIPv6 ? "\(prefix)::\(number)" : "\(prefix).\(number)" }

    /// The arguments of `ip` that assign a host its address. It is unique, so duplicate address detection is skipped.
    func assignment(_ address: String, to link: String) -> [String] {
        ["address", "add", isIPv6 ? "\(address)/64" : "\(address)/24", "dev", link] + (isIPv6 ? ["nodad"] : [])
    }
}

/// The configuration of a lab, which `lab up` writes to its directory.
struct LabSettings {
    var managers: Int
    var workers: Int
    var network: LabNetwork
    var swarmd: String
    var containerInit: String

    var nodes: [String] { (1...(managers + workers)).map { "n\($0)" } }
    func address(of node: String) -> String? {
        guard node.hasPrefix("n"), let number = Int(node.dropFirst()), (1...(managers + workers)).contains(number)
        else {
            return node == "outside" ? network.address(2) : node == "registry" ? network.address(3) : nil
        }
        return network.address(10 + number)
    }

    var text: String {
        "managers=\(managers)\nworkers=\(workers)\nprefix=\(network.prefix)\nswarmd=\(swarmd)\ncontainer-init=\(containerInit)\n"
    }

    init(managers: Int, workers: Int, network: LabNetwork, swarmd: String, containerInit: String) {
        self.managers = managers
        self.workers = workers
        self.network = network
        self.swarmd = swarmd
        self.containerInit = containerInit
    }

    func checkPrograms() throws {
        for program in [swarmd, containerInit] where access(program, X_OK) != 0 {
            throw Failure(
                .notFound,
                "\(program) does not exist: build it with `make build`, or give its path with --swarmd or --container-init"
            )
        }
    }

    init?(text: String) {
        var values: [String: String] = [:]
        for line in text.split(separator: "\n") {
            let parts = line.split(separator: "=", maxSplits: 1).map(String.init)
            if parts.count == 2 { values[parts[0]] = parts[1] }
        }
        guard let managers = values["managers"].flatMap({ Int($0) }),
            let workers = values["workers"].flatMap({ Int($0) }),
            let prefix = values["prefix"], let swarmd = values["swarmd"], let containerInit = values["container-init"]
        else { return nil }
        self.init(
            managers: managers, workers: workers, network: LabNetwork(prefix: prefix), swarmd: swarmd,
            containerInit: containerInit)
    }
}
