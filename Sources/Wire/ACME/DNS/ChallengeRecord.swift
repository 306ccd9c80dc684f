public import ClusterModel
import FoundationEssentials
import Glibc
import LinuxSystem
import Primitives

/// The TXT record of a DNS-01 challenge, which the cluster's name server or hook sets.
public struct ChallengeRecord: Sendable {
    private let name: String
    private let value: String
    private let settings: ACMESettings

    /// - Parameter name: without the final dot.
    public init(name: String, value: String, settings: ACMESettings) {
        self.name = name
        self.value = value
        self.settings = settings
    }

    public func present() async throws { try await change(adds: true) }

    public func cleanUp() async throws { try await change(adds: false) }

    /// Waits until the zone's name servers have the record. Those that cannot be asked from here are left out.
    ///
    /// - Returns: a server that still lacks it at the limit. The authority may see other servers than the leader does.
    public func waitForNameServers() async throws -> String? {
        let deadline = Clock.now + ACMELimits.propagation
        let guide = settings.dnsHook.isEmpty ? try? ZoneServer(address: settings.dnsServer) : ZoneServer.system
        var (waiting, owner, isSeen): ([String], String, Bool) = ([], name, false)
        if let guide, let place = try? await guide.locate(name), let answer = try? await guide.ask(.ns, of: place.zone)
        {
            waiting = Array(answer.targets(.ns, of: place.zone).sorted().prefix(ACMELimits.nameServers))
            owner = place.name
        }
        while let server = waiting.first {
            let response = try? await ZoneServer(host: server).ask(.txt, of: owner)
            if response?.has(text: value) == false {
                guard Clock.now < deadline else { return server.quotable }
                try await Task.sleep(for: ACMELimits.propagationPoll)
            } else {
                isSeen = isSeen || response != nil
                waiting.removeFirst()
            }
        }
        if !isSeen { try await Task.sleep(for: ACMELimits.blindPropagation) }
        return nil
    }

    private func change(adds: Bool) async throws {
        guard settings.dnsHook.isEmpty else { return try await runHook(adds ? "present" : "cleanup") }
        let key = try TransactionKey(settings.dnsKey)
        do {
            try await ZoneServer(address: settings.dnsServer).update(name, text: value, adds: adds, key: key)
        } catch {
            throw Failure(
                .unavailable,
                "cannot update \(name) at the name server \(settings.dnsServer): \(ConnectionProblem(error))")
        }
    }

    /// The hook's output goes to the daemon's log and not into the error, because it may show a provider's credentials.
    private func runHook(_ verb: String) async throws {
        let hook = settings.dnsHook
        guard hook.hasPrefix("/"), access(hook, X_OK) == 0 else {
            throw Failure(.notFound, "the DNS hook \(hook) is not a program on the leader: install it on every manager")
        }
        var name = name
        if let resolver = ZoneServer.system {
            name = await ZoneServer.target(of: name) { try await resolver.ask(.soa, of: $0) }
        }
        try Task.checkCancellation()
        let pid = try spawn([hook, verb, name + ".", value])
        let process = try? SharedDescriptor(Signal.openProcess(pid))
        let end = try await withTaskCancellationHandler {
            try await OwnThread.run("dns-hook") { try ChildProcess.wait(pid) }
        } onCancel: {
            if let process { try? Signal.send(Signal.terminate, to: process.descriptor) }
        }
        if end.exitCode == 0 { return }
        // 124 is the exit code of timeout(1).
        let reason = end.exitCode == 124 ? "took more than \(ACMELimits.hookSeconds) s" : "exited with \(end.exitCode)"
        throw Failure(.unknown, "`\(hook) \(verb)` \(reason) for \(name): its output is in the leader's log")
    }

    private func spawn(_ command: [String]) throws -> Int32 {
        let nothing = try File.open("/dev/null", O_RDONLY)
        let environment = ProcessInfo.processInfo.environment.filter { $0.key != "NOTIFY_SOCKET" }
        let pid = try ChildProcess.spawn(
            try File.open("/usr/bin/env", O_RDONLY),
            arguments: ["env", "timeout", "-k", "\(ACMELimits.hookKillSeconds)", "\(ACMELimits.hookSeconds)"] + command,
            environment: environment.map { "\($0.key)=\($0.value)" },
            descriptors: [nothing.number, STDERR_FILENO, STDERR_FILENO])
        _ = consume nothing
        return pid
    }
}
