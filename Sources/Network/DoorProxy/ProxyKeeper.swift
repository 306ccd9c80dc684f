import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import ProcessKeeping

/// The process that holds the host's ports for HTTP and HTTPS, and keeps HAProxy running in the node's network namespace, also
/// while `swarmd` is down. Connections wait in its sockets while the proxy restarts.
package enum ProxyKeeper {
    package static let name = "swarm-http"
    static let configurationFile = "haproxy.cfg"
    static let socketFile = "master.sock"
    /// HAProxy's messages since its last start or reload.
    static let logFile = "haproxy.log"

    /// The descriptor of the node's namespace. The listening sockets follow, for each port in turn.
    private static let namespace: Int32 = 3

    /// Starts the keeper, which the caller has to reap. The folder must contain a configuration.
    ///
    /// - Parameter place: records the keeper and moves it into its cgroup, before it starts the proxy.
    static func start(
        _ haproxy: String, in folder: String, ports: [UInt16], namespace: borrowing OwnedDescriptor,
        portOwner: (UInt16) -> String?, place: (Int32) throws -> Void
    ) throws -> Int32 {
        let sockets = try listen(at: ports, portOwner: portOwner)
        let gate = try Pipe()
        let log = try File.open("\(folder)/\(logFile)", O_WRONLY | O_CREAT | O_TRUNC | O_APPEND, mode: 0o600)
        let pid = try ChildProcess.spawn(
            try KeptProcess.file(), arguments: [name, haproxy, folder, "\(sockets.count)"],
            environment: KeptProcess.environment(),
            descriptors: [gate.reading.number, log.number, log.number, namespace.number]
                + sockets.map { $0.descriptor.number },
            isSessionLeader: true)
        try place(pid)
        try gate.writing.write(all: [1])
        withExtendedLifetime(sockets) {}
        return pid
    }

    /// - Returns: the sockets for IPv4, and then those for IPv6.
    static func listen(at ports: [UInt16], portOwner: (UInt16) -> String?) throws -> [SharedDescriptor] {
        var sockets: [SharedDescriptor] = []
        for port in ports {
            sockets.append(try listen(port, portOwner) { try InternetSocket.listenTCP("0.0.0.0", port: port) })
        }
        if File.exists("/proc/net/if_inet6") {
            let any = IPv6Address(high: 0, low: 0)
            for port in ports {
                sockets.append(try listen(port, portOwner) { try IPv6Socket.listenTCP(any, port: port) })
            }
        }
        return sockets
    }

    private static func listen(_ port: UInt16, _ portOwner: (UInt16) -> String?, _ open: () throws -> OwnedDescriptor)
        throws -> SharedDescriptor
    {
        do {
            let socket = SharedDescriptor(try open())
            _ = Glibc.listen(socket.descriptor.number, ProxyLimits.backlog)
            return socket
        } catch {
            guard let owner = portOwner(port) else {
                throw Failure(.unavailable, "cannot listen on port \(port)", cause: error)
            }
            throw Failure(.unavailable, "port \(port) is in use by \(owner): stop it, or \(FrontDoor.moveRemedy)")
        }
    }

    /// Writes to the log as HAProxy does.
    private static func complain(_ text: String) {
        let line = Array("[ALERT] : \(text)\n".utf8)
        _ = write(2, line, line.count)
    }

    /// The C library's settings for HAProxy, which allocates and copies a whole buffer for each request that it may
    /// repeat. By default the heap shrinks and grows again with each burst of requests. AMD's processors copy such
    /// buffers faster with vector instructions than with `rep movsb`.
    ///
    /// - Parameter processors: the content of /proc/cpuinfo.
    static func tunables(processors: String) -> String {
        let copying =
            processors.contains("AuthenticAMD")
            ? ":glibc.cpu.x86_rep_movsb_threshold=\(ProxyLimits.vectorCopyBytes)" : ""
        return "GLIBC_TUNABLES=glibc.malloc.trim_threshold=\(ProxyLimits.spareHeapBytes)" + copying
    }

    /// The keeper's main function.
    ///
    /// - Parameter words: the arguments that ``start(_:in:ports:namespace:portOwner:place:)`` has passed.
    package static func run(_ words: [String]) -> Int32 {
        guard words.count == 4, let count = Int32(words[3]) else { return 2 }
        let sockets = (namespace + 1)..<(namespace + 1 + count)
        CurrentProcess.setName(name)
        CurrentProcess.resetSignals()
        try? CurrentProcess.closeDescriptors(from: UInt32(sockets.upperBound))
        try? CurrentProcess.raiseOpenFiles()
        try? File.writeValue("/proc/self/oom_score_adj", "\(KeptProcess.outOfMemoryScore)")
        var byte: UInt8 = 0
        // Without the byte, swarmd has ended before it recorded this process.
        guard read(0, &byte, 1) == 1, chdir("/") == 0 else { return 1 }
        do throws(Errno) {
            // The descriptor is closed afterwards: with it, a worker could keep the namespace alive.
            try Namespaces.network.enter(OwnedDescriptor(adopting: namespace))
            try File.writeValue("/proc/sys/net/ipv4/tcp_retries2", "\(ProxyLimits.retransmissions)")
            // Each connection to one task or entry node needs a port of its own.
            try File.writeValue("/proc/sys/net/ipv4/ip_local_port_range", "1024 65535")
        } catch {
            complain("cannot use the node's network namespace: \(error)")
            return 1
        }
        let variables = ProxyConfiguration.socketVariables
        var environment = variables.enumerated().map { index, variable in
            let own = stride(from: sockets.lowerBound + Int32(index), to: sockets.upperBound, by: variables.count)
            return variable + "=" + own.map { "fd@\($0)" }.joined(separator: ",")
        }
        environment.append(tunables(processors: (try? File.readText("/proc/cpuinfo")) ?? ""))
        let arguments = [words[1], "-W", "-S", "unix@\(socketFile)", "-C", words[2], "-f", configurationFile]
        var backoff = RestartBackoff()
        while true {
            backoff.onStart(at: Clock.now)
            let pid = try? ChildProcess.fork {
                // Clients decide how much memory the proxy needs, so it does not share the keeper's protection.
                try? File.writeValue("/proc/self/oom_score_adj", "0")
                complain(
                    "cannot run it: \(CurrentProcess.execute(words[1], arguments: arguments, environment: environment))"
                )
                exit(1)
            }.pid
            if let pid { _ = try? ChildProcess.wait(pid) }
            usleep(UInt32(backoff.onEnd(at: Clock.now).wholeMilliseconds * 1000))
            _ = ftruncate(2, 0)
        }
    }
}
