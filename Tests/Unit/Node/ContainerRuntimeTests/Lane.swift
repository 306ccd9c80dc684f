import Glibc
import LinuxSystem
import Primitives
import Testing

/// The environment for tests that need root. The test program runs itself again in new namespaces, so that it cannot
/// affect the host's mounts, links and processes, and one SIGKILL stops everything. Only cgroups are shared with the
/// host: they live under one named parent, which is removed before and after the run.
enum Lane {
    private static let variable = "SWARM_TEST_LANE"
    private static let roleVariable = "SWARM_TEST_ROLE"

    /// The lane's directory; nil outside a lane.
    static var folder: String? { getenv(variable).map { String(cString: $0) } }
    /// The role of a helper process in the lane; nil for the process that runs the tests.
    static var role: String? { getenv(roleVariable).map { String(cString: $0) } }
    static var isInside: Bool { folder != nil && role == nil }

    static let cgroupParent = "swarm-runtime-test"

    static var initPath: String {
        if let path = getenv("CONTAINER_INIT") { return String(cString: path) }
        // In the same directory as the test bundle.
        let bundle = (try? readLink("/proc/self/exe")) ?? ""
        let folder = bundle.lastIndex(of: "/").map { bundle[..<$0] } ?? "."
        return folder + "/container-init"
    }

    private static let releasedPrograms: String? = {
        let releases = (try? File.readText("Tests/releases.txt"))?.split(separator: "\n")
        guard let commit = releases?.last?.split(separator: " ")[1] else {
            return nil
        }
        return [".build/release-archives", "../shared/released"]
            .map { "\($0)/\(commit)/programs.tar.xz" }.first { File.exists($0) }
    }()
    static var hasReleasedPrograms: Bool { releasedPrograms != nil }

    /// The `container-init` of the last release, unpacked into a folder of the lane.
    static func releasedInit(in folder: String) throws -> String {
        let archive = try #require(releasedPrograms)
        let pid = try start("/bin/tar", ["tar", "-xJf", archive, "-C", folder, "container-init"], [])
        try #require(try ChildProcess.wait(pid).exitCode == 0)
        return folder + "/container-init"
    }

    /// The reason why the lane cannot run on this machine, or nil if it can.
    private static var obstacle: String? {
        if getuid() != 0 { return "containers need root" }
        if !File.exists("/bin/busybox") { return "no /bin/busybox (package busybox-static)" }
        if !File.exists(initPath) { return "no \(initPath) (swift build --product container-init)" }
        return nil
    }

    static var isPossible: ConditionTrait { .enabled(if: obstacle == nil, Comment(rawValue: obstacle ?? "")) }

    /// Runs the tests that match `filter` in a lane, and returns the exit code.
    static func run(filter: String) throws -> Int32 {
        var template = Array("/tmp/swarm-lane-XXXXXX\0".utf8CString)
        guard let made = mkdtemp(&template) else { throw Errno.current }
        let folder = String(cString: made)
        defer { try? File.removeTree(folder) }
        try sweep()
        let script = #"umask 022; mount -t tmpfs tmpfs "$1" && shift && "$@"; exit $?"#
        let pid = try start(
            "/usr/bin/unshare",
            ["unshare", "--mount", "--net", "--pid", "--ipc", "--uts", "--fork", "--kill-child", "--mount-proc"]
                + ["sh", "-c", script, "lane", folder] + ownCommand + ["--filter", filter],
            [variable + "=" + folder])
        let end = try ChildProcess.wait(pid)
        try sweep()
        return end.exitCode
    }

    /// Starts this program once more, in the same namespaces, for another role.
    static func startRole(_ role: String, filter: String) throws -> Int32 {
        let command = ownCommand + ["--filter", filter]
        return try start(command[0], command, [roleVariable + "=" + role])
    }

    private static var ownCommand: [String] {
        let text = (try? File.readText("/proc/self/cmdline")) ?? ""
        var words = text.split(separator: "\0").map(String.init)
        // The outer run's filters would be added to the lane's, and its report would be overwritten.
        for option in ["--filter", "--xunit-output"] {
            while let index = words.firstIndex(of: option), index + 1 < words.count {
                words.removeSubrange(index...index + 1)
            }
        }
        words[0] = (try? readLink("/proc/self/exe")) ?? words[0]
        return words
    }

    private static func readLink(_ path: String) throws(Errno) -> String {
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = readlink(path, &buffer, buffer.count - 1)
        if count == -1 { throw Errno.current }
        return String(decoding: buffer.prefix(count).map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    private static func start(_ program: String, _ arguments: [String], _ variables: [String]) throws -> Int32 {
        var environment: [String] = variables
        var next = environ
        while let entry = next.pointee {
            environment.append(String(cString: entry))
            next += 1
        }
        return try ChildProcess.spawn(
            try File.open(program, File.pathOnly), arguments: arguments, environment: environment,
            descriptors: [0, 1, 2])
    }

    private static func sweep() throws {
        try Cgroup(layout: .ofThisNode(), path: cgroupParent).remove()
    }
}

/// Waits for a condition with a deadline.
func eventually(
    within limit: Duration = .seconds(20), _ what: Comment, _ condition: () async throws -> Bool
) async throws {
    let deadline = Clock.now + limit
    while try await !condition() {
        guard Clock.now < deadline else {
            Issue.record(what)
            return
        }
        try await Task.sleep(for: .milliseconds(5))
    }
}
