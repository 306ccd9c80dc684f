import Glibc
import LinuxSystem
import Primitives
import ProcessKeeping

/// The process that runs ``SplitterLoop`` for a proxy, whichever run of `swarmd` has started it. It is no child of the
/// proxy's keeper, which upgrades do not replace. All methods block.
package struct SplitterProcess: Sendable {
    package static let name = "swarm-splitter"
    private static let namespace: Int32 = 3
    /// The output of a splitter that listens. Any other is the reason why it does not.
    private static let ready = "ready"

    let proxy: ProxyProcess

    private var file: String { proxy.folder + "/splitter" }

    /// The last process, and a stamp of its executable and network namespace.
    private var recorded: (process: ProcessIdentity, stamp: String)? {
        let words = ((try? File.readText(file)) ?? "").split(separator: " ", maxSplits: 2)
        guard words.count == 3, let pid = Int32(words[0]), let start = UInt64(words[1]) else { return nil }
        return (ProcessIdentity(pid: pid, startTime: start), String(words[2]))
    }

    /// Starts a splitter unless one of this executable runs. One that a signal has stopped is continued.
    func keepRunning(in namespace: borrowing OwnedDescriptor) throws {
        let program = try KeptProcess.file()
        let stamp = "\(try FileIdentity(program)) \(try FileIdentity(namespace))"
        if let recorded, (try? recorded.process.send(SIGCONT)) != nil, recorded.stamp == stamp { return }
        retire()
        let gate = try Pipe()
        let output = try File.inMemory(named: "output", [])
        let pid = try ChildProcess.spawn(
            program, arguments: [Self.name, "\(proxy.folder)/\(ProxyConfiguration.emptyFolder)"],
            environment: KeptProcess.environment(),
            descriptors: [gate.reading.number, output.number, output.number, namespace.number], isSessionLeader: true)
        Task { _ = try? await OwnThread.run("splitter") { try ChildProcess.wait(pid) } }
        if let cgroup = proxy.cgroup { KeptProcess.place(pid, in: cgroup) }
        let process = try ProcessIdentity(ofProcess: pid)
        try File.replace(file, with: Array("\(pid) \(process.startTime) \(stamp)".utf8), isDurable: false)
        try gate.writing.write(all: [1])
        _ = proxy.wait { !process.isAlive || (try? File.readText(output.path)) == Self.ready }
        let answer = try File.readText(output.path)
        if answer == Self.ready { return }
        try? process.send(SIGKILL)
        throw Failure(.unavailable, answer.isEmpty ? "it does not answer" : answer)
    }

    /// Makes the splitter give up its address, and end with its last stream.
    func retire() {
        try? recorded?.process.send(SIGTERM)
        try? File.remove(file)
    }

    /// The splitter's main function.
    ///
    /// - Parameter words: the arguments that ``keepRunning(in:)`` has passed.
    package static func run(_ words: [String]) -> Int32 {
        CurrentProcess.setName(name)
        CurrentProcess.resetSignals()
        signal(SIGPIPE, SIG_IGN)
        CurrentProcess.tuneHeaps(1, trimBytes: Int32(ProxyLimits.spareHeapBytes), mappedBytes: 1 << 20)
        try? CurrentProcess.raiseOpenFiles()
        // Clients decide how much memory it needs, so it does not share swarmd's protection.
        try? File.writeValue("/proc/self/oom_score_adj", "0")
        var byte: UInt8 = 0
        // Without the byte, swarmd has ended before it recorded this process.
        guard words.count == 2, read(0, &byte, 1) == 1 else { return 1 }
        func say(_ text: String) { _ = write(1, text, text.utf8.count) }
        do throws(Errno) {
            try confine(to: words[1])
            let loop = try listen()
            say(ready)
            try loop.run()
            return 0
        } catch {
            say("\(error)")
            return 1
        }
    }

    private static func confine(to root: String) throws(Errno) {
        try CurrentProcess.closeDescriptors(from: UInt32(namespace) + 1)
        try Namespaces.network.enter(OwnedDescriptor(adopting: namespace))
        guard chroot(root) == 0, chdir("/") == 0 else { throw Errno.current }
        let user = ProxyConfiguration.user
        try CurrentProcess.become(user: user, group: user, groups: [], capabilities: [])
        try CurrentProcess.setNoNewPrivileges()
        try CurrentProcess.setDumpable(false)
    }

    /// Waits for a predecessor to give up the address.
    private static func listen() throws(Errno) -> SplitterLoop {
        let deadline = Clock.now + .seconds(SplitterLimits.handoverSeconds)
        while true {
            do throws(Errno) { return try SplitterLoop() } catch {
                guard error == .addressInUse, Clock.now < deadline else { throw error }
                usleep(ProxyLimits.startPollMilliseconds * 1000)
            }
        }
    }
}
