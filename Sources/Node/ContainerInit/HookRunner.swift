import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

/// Runs a container's hooks as children of this process, and tells them of the container as an OCI runtime would.
///
/// Hooks have all of root's privileges, so they get nothing that the container's owner has chosen: a variable such as
/// `LD_PRELOAD`, or a working directory in the image, would make them run the image's code.
struct HookRunner {
    let configuration: LaunchConfiguration

    private static let version: String = #""ociVersion":"1.2.0""#
    private static let outputToken: UInt64 = 1
    private static let exitToken: UInt64 = 2
    private static let containerToken: UInt64 = 3

    private var root: String { Self.quoted(configuration.stateFolder + "/rootfs") }

    /// Writes the bundle's `config.json`, in which hooks look up the container's root.
    func writeBundle() throws(LaunchFailure) {
        let path: String = configuration.stateFolder + "/config.json"
        let text: String = #"{\#(Self.version),"root":{"path":\#(root)}}"#
        try during("write", path) { () throws(Errno) in
            try File.replace(path, with: Array(text.utf8), isDurable: false)
        }
    }

    /// Runs the hooks of one place in their order, until one fails.
    ///
    /// - Parameters:
    ///   - pid: the container's first process, in this process's pid namespace.
    ///   - container: its pidfd, unless it is this process. The container's exit ends the hook.
    func run(in place: LaunchHook.Place, pid: Int32, container: SharedDescriptor? = nil) throws(LaunchFailure) {
        let members: [String] = [
            Self.version, #""id":\#(Self.quoted(configuration.id))"#, #""status":"creating""#, #""pid":\#(pid)"#,
            #""bundle":\#(Self.quoted(configuration.stateFolder))"#, #""root":\#(root)"#,
        ]
        let state: [UInt8] = Array("{\(members.joined(separator: ","))}".utf8)
        for hook in configuration.hooks where hook.place == place {
            // One program may be several hooks, which its first argument tells apart.
            let name: String = ([hook.path] + hook.arguments.dropFirst().prefix(1)).joined(separator: " ")
            let fault: String? = try during(LaunchHook.stage, name) { () throws(Errno) in
                try Self.run(hook, state: state, container: container)
            }
            if let fault { throw LaunchFailure(stage: LaunchHook.stage, subject: name, errno: 0, reason: fault) }
        }
    }

    /// - Returns: how the hook has failed; nil if it has succeeded.
    private static func run(_ hook: LaunchHook, state: [UInt8], container: SharedDescriptor?) throws(Errno) -> String? {
        let input: OwnedDescriptor = try File.inMemory(named: "state", state)
        let pipe: Pipe = try Pipe()
        let events: EventQueue = try EventQueue()
        try pipe.reading.setNonBlocking()
        try events.add(pipe.reading, token: outputToken)
        if let container { try events.add(container.descriptor, token: containerToken) }
        let child: ForkedChild = try ChildProcess.fork { execute(hook, input: input, output: pipe.writing) }
        var output: [UInt8] = []
        var interruption: String?
        do throws(Errno) {
            try events.add(child.pidfd, token: exitToken)
            interruption = try watch(events, pipe.reading, for: hook.timeoutSeconds, into: &output)
        } catch {
            interruption = error.description
        }
        // The hook's process group must not keep root's privileges next to the container's program.
        _ = kill(-child.pid, SIGKILL)
        try? Signal.send(SIGKILL, to: child.pidfd)
        let end: ProcessEnd = try ChildProcess.wait(child.pid)
        if interruption == nil, end.exitCode == 0 { return nil }
        for _ in 0..<SupervisorLimits.drainReadsMax {
            guard read(pipe.reading, into: &output) else { break }
        }
        let lines: [Substring] = String(decoding: output, as: UTF8.self).split(whereSeparator: \.isNewline)
        return (interruption ?? "exit code \(end.exitCode)") + (lines.last.map { ": \($0)" } ?? "")
    }

    /// Collects the hook's output until it exits.
    ///
    /// - Returns: the reason for which it must be killed instead.
    private static func watch(
        _ events: borrowing EventQueue, _ pipe: borrowing OwnedDescriptor, for seconds: UInt32,
        into output: inout [UInt8]
    ) throws(Errno) -> String? {
        let deadline: Instant = Clock.now + .seconds(seconds)
        while case let left = deadline - Clock.now, left > .zero {
            let milliseconds: Int32 = Int32(clamping: left.wholeMilliseconds + 1)
            let tokens: [UInt64] = try events.wait(timeoutMilliseconds: milliseconds).map(\.token)
            if tokens.contains(exitToken) { return nil }
            if tokens.contains(containerToken) { return "the container has ended" }
            _ = read(pipe, into: &output)
        }
        return "has not ended after \(seconds) s"
    }

    /// - Returns: whether there was anything to read.
    private static func read(_ pipe: borrowing OwnedDescriptor, into output: inout [UInt8]) -> Bool {
        let bytes: [UInt8] = (try? pipe.read(upTo: SupervisorLimits.pipeReadBytes)) ?? []
        output = Array((output + bytes).suffix(SupervisorLimits.hookOutputBytes))
        return !bytes.isEmpty
    }

    private static func execute(
        _ hook: LaunchHook, input: borrowing OwnedDescriptor, output: borrowing OwnedDescriptor
    ) -> Never {
        do throws(Errno) {
            try input.duplicate(onto: STDIN_FILENO)
            try output.duplicate(onto: STDOUT_FILENO)
            try output.duplicate(onto: STDERR_FILENO)
            try CurrentProcess.closeDescriptors(from: UInt32(STDERR_FILENO) + 1)
            try CurrentProcess.startSession()
            try CurrentProcess.setParentDeathSignal(SIGKILL)
            try checked(chdir("/"))
            CurrentProcess.resetSignals()
            umask(0o022)
            let arguments: [String] = hook.arguments.isEmpty ? [hook.path] : hook.arguments
            throw CurrentProcess.execute(hook.path, arguments: arguments, environment: hook.environment)
        } catch {
            _ = write(STDERR_FILENO, error.description, error.description.utf8.count)
            _exit(error == .noSuchFile ? LaunchFailure.notFound : LaunchFailure.notExecutable)
        }
    }

    private static func quoted(_ text: String) -> String {
        var bytes: [UInt8] = []
        JSONEscaping.append(Array(text.utf8)[...], to: &bytes)
        return "\"\(String(decoding: bytes, as: UTF8.self))\""
    }
}
