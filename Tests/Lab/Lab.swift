import Foundation
import LinuxSystem
import Testing

/// A cluster of network namespaces for one test suite, driven from outside through `swarmctl`.
final class Lab: Sendable {
    let folder: String
    private let prefix: String

    @TaskLocal static var current: Lab?

    /// The built programs are in the test bundle's directory.
    static let programs = URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath().deletingLastPathComponent()
        .path

    /// - Parameters:
    ///   - isIPv6: the hosts have no IPv4 address.
    ///   - release: a directory with the `swarmd` and `container-init` to use instead of the built ones.
    init(
        name: String, number: Int, managers: Int, workers: Int, isIPv6: Bool = false, release: String? = nil,
        formsCluster: Bool = true
    ) throws {
        folder = "/run/lab-\(name)"
        prefix = isIPv6 ? "fd99:\(number)" : "10.99.\(number)"
        let result = try Command.run(
            [
                "\(Lab.programs)/swarmctl", "lab", "up", "--dir", folder, "--prefix", prefix, "--managers",
                "\(managers)", "--workers", "\(workers)",
            ] + (formsCluster ? [] : ["--no-cluster"])
                + (release.map { ["--swarmd", "\($0)/swarmd", "--container-init", "\($0)/container-init"] } ?? []),
            // The developer may have a daemon configured in DOCKER_HOST; the nodes must not use it.
            environment: ["DOCKER_HOST": "unix:///run/no-daemon.sock"])
        guard result.status == 0 else {
            throw LabError("lab up failed: \(result.errors)\(result.output)")
        }
    }

    /// Gives the lab's cgroup twice the default CPU weight for each node: for its containers, and its network process.
    ///
    /// Otherwise all of them together get as much time as one daemon of another suite, and requests queue for many
    /// seconds. The cgroup exists once a container runs.
    func weighByNodes() throws {
        let script = """
            node=$(tr '\\0' '\\n' </proc/$(cat \(folder)/n1/swarmd.pid)/cmdline | grep -A 1 -x -e --cgroup-parent)
            dirname "${node##*[[:space:]]}"
            """
        let result = try exec("n1", ["sh", "-ec", script])
        let group = result.output.trimmingCharacters(in: .newlines)
        guard group.hasPrefix("/swarm-lab-") else { throw LabError("the lab's cgroup is not to be found: \(result)") }
        for (file, weight) in [
            ("/sys/fs/cgroup/cpu\(group)/cpu.shares", 1024), ("/sys/fs/cgroup\(group)/cpu.weight", 100),
        ]
        where FileManager.default.fileExists(atPath: file) {
            let written = try Command.run(["sh", "-c", "echo \(2 * weight * nodes.count) >\(file)"])
            guard written.status == 0 else { throw LabError("cannot write \(file): \(written.errors)") }
        }
    }

    /// Removes the lab. A crashed daemon, or a busy thread in an idle one, fails the test.
    func down() throws {
        let check = try swarmctl(["lab", "check"])
        if check.status != 0 { Issue.record("\(folder): \(check.errors)") }
        let logs = ".build/lab-logs/\(folder.split(separator: "/").last ?? "lab")"
        try FileManager.default.createDirectory(atPath: logs, withIntermediateDirectories: true)
        for node in nodes {
            try? FileManager.default.removeItem(atPath: "\(logs)/\(node).log")
            try? FileManager.default.copyItem(atPath: "\(folder)/\(node)/swarmd.log", toPath: "\(logs)/\(node).log")
        }
        let result = try swarmctl(["lab", "down"])
        guard result.status == 0 else { throw LabError("lab down failed: \(result.errors)") }
        // Remove the cgroups of daemons that a test started directly, which the lab does not track.
        let own = "*/swarm-\(folder.split(separator: "/").last ?? "lab")-own*"
        _ = try Command.run([
            "find", "/sys/fs/cgroup", "-depth", "-type", "d", "-path", own, "-exec", "rmdir", "{}", "+",
        ])
    }

    var nodes: [String] {
        ((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []).filter {
            $0.hasPrefix("n") && Int($0.dropFirst()) != nil
        }.sorted()
    }

    func address(of host: String) -> String {
        let number =
            switch host {
            case "outside": 2
            case "registry": 3
            default: 10 + (Int(host.dropFirst()) ?? 0)
            }
        return prefix.contains(":") ? "\(prefix)::\(number)" : "\(prefix).\(number)"
    }

    /// The address of the host on which tests can start a registry.
    var registryAddress: String { address(of: "registry") }

    private func swarmctl(_ arguments: [String]) throws -> Command.Result {
        try Command.run(
            ["\(Lab.programs)/swarmctl"] + arguments.prefix(2) + ["--dir", folder] + arguments.dropFirst(2))
    }

    /// `swarmctl lab VERB …`
    @discardableResult
    func lab(_ arguments: String...) throws -> Command.Result {
        let result = try swarmctl(["lab"] + arguments)
        guard result.status == 0 else { throw LabError("lab \(arguments): \(result.errors)") }
        return result
    }

    /// Runs a command on a host of the lab, without checking its exit code.
    func exec(_ node: String, _ command: [String]) throws -> Command.Result {
        try swarmctl(["lab", "exec", node, "--"] + command)
    }

    /// Runs `swarmctl …` on a node. A nonzero exit fails the test.
    @discardableResult
    func on(_ node: String, _ arguments: String...) throws -> String {
        let result = try exec(node, ["swarmctl"] + arguments)
        guard result.status == 0 else {
            throw LabError(
                "\(node): swarmctl \(arguments.joined(separator: " ")): exit \(result.status): \(result.errors)")
        }
        return result.output.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    /// Imports the small test image on every node.
    func importImage(_ name: String = "box:1") throws {
        let archive = try TestImage.archive()
        for node in nodes { try on(node, "image", "import", archive, name) }
    }

    /// The lines of `service ps` as columns: task, node, desired state, current state, error.
    func tasks(of service: String, on node: String = "n1") throws -> [TaskRow] {
        let text = try on(
            node, "service", "ps", service, "--no-trunc", "--format",
            "{{.ID}}|{{.Name}}|{{.Node}}|{{.DesiredState}}|{{.CurrentState}}|{{.Error}}")
        return text.split(separator: "\n").compactMap { TaskRow(String($0)) }
    }

    /// Waits for a condition, with a deadline. The last check begins after the deadline, in case the machine stalled.
    func waitUntil(
        _ what: String, seconds: Double = 30, _ condition: () throws -> Bool,
        sourceLocation: SourceLocation = #_sourceLocation
    ) throws {
        let deadline = Date().addingTimeInterval(seconds)
        var problem = ""
        var isLast = false
        while !isLast {
            isLast = Date() >= deadline
            do {
                if try condition() { return }
                problem = ""
            } catch { problem = " (\(error))" }
            // A check starts programs, so frequent ones during a long wait would take a processor from other suites.
            let waited = seconds - deadline.timeIntervalSinceNow
            usleep(UInt32(min(max(waited / 5, 0.05), 0.3) * 1_000_000))
        }
        Issue.record("after \(seconds) s still not: \(what)\(problem)", sourceLocation: sourceLocation)
        throw LabError("not in time: \(what)")
    }

    /// Sends a request to a node's API from the machine.
    func api(_ node: String, _ path: String) throws -> String {
        try Command.run(["curl", "-sS", "--unix-socket", "\(folder)/\(node)/swarm.sock", "http://swarm\(path)"]).output
    }
}

struct TaskRow {
    var id: String
    var name: String
    var node: String
    var desired: String
    var state: String
    var error: String

    init?(_ line: String) {
        let parts = line.split(separator: "|", omittingEmptySubsequences: false).map(String.init)
        guard parts.count >= 6 else { return nil }
        (id, name, node, desired, state) = (parts[0], parts[1], parts[2], parts[3], parts[4])
        error = parts[5...].joined(separator: "|")
    }

    var isRunning: Bool { desired == "Running" && state.hasPrefix("Running") }
}

struct LabError: Error, CustomStringConvertible {
    let description: String
    init(_ description: String) { self.description = description }
}

enum Command {
    struct Result {
        var status: Int32
        var output: String
        var errors: String
    }

    /// Timeout per command, in seconds. A command that hangs fails its test, and the error names it.
    private static let limit = 150
    /// Makes every daemon that a command starts check its invariants. `lab check` reports one that has ended at a
    /// violation.
    private static let checks = "SWARM_CHECK_INVARIANTS=1"

    /// Runs a command until it exits. Its output goes to files, because a daemon that inherited a pipe would keep it
    /// open.
    static func run(_ arguments: [String], environment: [String: String] = [:]) throws -> Result {
        let base = "/tmp/swarm-test-" + UUID().uuidString
        defer { for suffix in [".out", ".err"] { unlink(base + suffix) } }
        let streams = try [
            ("/dev/null", O_RDONLY), (base + ".out", O_WRONLY | O_CREAT), (base + ".err", O_WRONLY | O_CREAT),
        ]
        .map { SharedDescriptor(try File.open($0, $1, mode: 0o600)) }
        defer { withExtendedLifetime(streams) {} }
        let words =
            ["timeout", "--signal", "KILL", "\(limit)", "env", Command.checks]
            + environment.map { "\($0.key)=\($0.value)" } + arguments
        let start = Date()
        let end = try ChildProcess.wait(
            ChildProcess.spawn(command: words, descriptors: streams.map { $0.descriptor.number }))
        if -start.timeIntervalSinceNow >= Double(limit) {
            let output = try? String(contentsOfFile: base + ".out", encoding: .utf8).suffix(500)
            throw LabError("\(arguments) did not end within \(limit) s; its output: \(output ?? "")")
        }
        return Result(
            status: end.exitCode,
            output: (try? String(contentsOfFile: base + ".out", encoding: .utf8)) ?? "",
            errors: (try? String(contentsOfFile: base + ".err", encoding: .utf8)) ?? "")
    }
}

/// A BusyBox root file system: the only image that needs no internet.
enum TestImage {
    static func archive() throws -> String {
        let archive = "/tmp/swarm-test-image.tar"
        if FileManager.default.fileExists(atPath: archive) { return archive }
        let script = """
            set -e
            mkdir -p "$1/bin" "$1/etc" "$1/tmp" "$1/proc" "$1/sys" "$1/dev"
            cp /bin/busybox "$1/bin/busybox"
            for name in $(/bin/busybox --list | grep -vx busybox); do ln -sf busybox "$1/bin/$name"; done
            echo 'root:x:0:0:root:/:/bin/sh' > "$1/etc/passwd"
            echo 'app:x:1000:1000:app:/:/bin/sh' >> "$1/etc/passwd"
            tar -C "$1" -cf "$1.tar" . && mv "$1.tar" "$2" && rm -rf "$1"
            """
        // Another process may be building the archive concurrently.
        let folder = "/tmp/swarm-test-image-" + UUID().uuidString
        let result = try Command.run(["sh", "-c", script, "sh", folder, archive])
        guard result.status == 0 else { throw LabError("cannot make the test image: \(result.errors)") }
        return archive
    }
}

/// Brings a lab up around a suite, and takes it down after it.
struct LabTrait: SuiteTrait, TestScoping {
    var name: String
    var number: Int
    var managers: Int
    var workers = 0
    var isIPv6 = false
    var formsCluster = true

    func prepare(for test: Test) async throws {
        try await ConditionTrait.enabled(if: getuid() == 0, "a lab needs root").prepare(for: test)
    }

    func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @concurrent @Sendable () async throws -> Void
    ) async throws {
        let lab = try Lab(
            name: name, number: number, managers: managers, workers: workers, isIPv6: isIPv6, formsCluster: formsCluster
        )
        do {
            try lab.importImage()
            try await Lab.$current.withValue(lab) { try await function() }
        } catch {
            try? lab.down()
            throw error
        }
        try lab.down()
    }
}

extension Trait where Self == LabTrait {
    static func lab(
        _ name: String, number: Int, managers: Int, workers: Int = 0, isIPv6: Bool = false, formsCluster: Bool = true
    ) -> LabTrait {
        LabTrait(
            name: name, number: number, managers: managers, workers: workers, isIPv6: isIPv6, formsCluster: formsCluster
        )
    }
}
