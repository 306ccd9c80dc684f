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
    /// The names with which ``publish(isRetry:)`` has set the record.
    private var presented: [String] = []

    /// - Parameter name: without the final dot.
    public init(name: String, value: String, settings: ACMESettings) {
        self.name = name
        self.value = value
        self.settings = settings
    }

    private enum Propagation {
        case complete
        case lagging(server: String)
        /// No name server can be asked from here.
        case unknown
    }

    /// Sets the record, and waits until the zone's name servers have it.
    ///
    /// - Parameter isRetry: an earlier attempt has failed, perhaps because the hook needs the other name.
    /// - Returns: a server that still lacks it at the limit. The authority may see other servers than the leader does.
    public mutating func publish(isRetry: Bool) async throws -> String? {
        let names = await candidateNames()
        var failure: (any Error)?
        for name in names {
            do {
                try await change(name, adds: true)
            } catch {
                failure = failure ?? error
                continue
            }
            presented.append(name)
            if name == names.last { break }
            let state = try await propagation(within: ACMELimits.hookFallback)
            if case .complete = state { return nil }
            if case .unknown = state, !isRetry { break }
        }
        if presented.isEmpty, let failure { throw failure }
        switch try await propagation(within: ACMELimits.propagation) {
        case .complete: break
        case .lagging(let server): return server
        case .unknown: try await Task.sleep(for: ACMELimits.blindPropagation)
        }
        return nil
    }

    /// Removes the record, under each name that an earlier leader may have used if this one has not set it.
    public func cleanUp() async throws {
        let names = presented.isEmpty ? await candidateNames() : presented
        var failures: [any Error] = []
        for name in names {
            do { try await change(name, adds: false) } catch { failures.append(error) }
        }
        if let failure = failures.first, !presented.isEmpty || failures.count == names.count { throw failure }
    }

    /// The names to try, in order. Some hooks need a CNAME's target, and others map the challenge's name themselves.
    private func candidateNames() async -> [String] {
        guard !settings.dnsHook.isEmpty, settings.hookAlias != .ignore, let resolver = ZoneServer.system else {
            return [name]
        }
        let target = await ZoneServer.target(of: name) { try await resolver.ask(.soa, of: $0) }
        return target == name || settings.hookAlias == .follow ? [target] : [target, name]
    }

    /// Waits until the zone's name servers have the record. Those that cannot be asked from here are left out.
    private func propagation(within timeout: Duration) async throws -> Propagation {
        let deadline = Clock.now + timeout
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
                guard Clock.now < deadline else { return .lagging(server: server.quotable) }
                try await Task.sleep(for: ACMELimits.propagationPoll)
            } else {
                isSeen = isSeen || response != nil
                waiting.removeFirst()
            }
        }
        return isSeen ? .complete : .unknown
    }

    private func change(_ name: String, adds: Bool) async throws {
        guard settings.dnsHook.isEmpty else { return try await runHook(adds ? "present" : "cleanup", name) }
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
    private func runHook(_ verb: String, _ name: String) async throws {
        let hook = settings.dnsHook
        guard hook.hasPrefix("/"), access(hook, X_OK) == 0 else {
            throw Failure(.notFound, "the DNS hook \(hook) is not a program on the leader: install it on every manager")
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
