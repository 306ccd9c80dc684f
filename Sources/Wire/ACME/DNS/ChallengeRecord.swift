public import AsyncHTTPClient
public import ClusterModel
import FoundationEssentials
import Glibc
import LinuxSystem
import NIOSSL
import Primitives

/// The TXT record of a DNS-01 challenge, which the cluster's name server, hook or DNS provider sets.
public struct ChallengeRecord: Sendable {
    private let name: String
    private let value: String
    private let settings: ACMESettings
    private let proxy: HTTPClient.Configuration.Proxy?
    /// The names with which ``publish(isRetry:)`` has set the record.
    private var presented: [String] = []

    /// - Parameters:
    ///   - name: without the final dot.
    ///   - proxy: for Cloudflare's API.
    public init(name: String, value: String, settings: ACMESettings, proxy: HTTPClient.Configuration.Proxy?) {
        self.name = name
        self.value = value
        self.settings = settings
        self.proxy = proxy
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
        case .unknown: try await Clock.sleep(for: ACMELimits.blindPropagation)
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

    /// Sets the record and removes it at once, which only credentials that may write can do.
    public func tryProvider() async throws {
        try await change(name, adds: true)
        try await change(name, adds: false)
    }

    /// The names to try, in order. Some hooks need a CNAME's target, and others map the challenge's name themselves.
    private func candidateNames() async -> [String] {
        let alias = settings.dnsProvider.isSet ? .follow : settings.hookAlias
        guard settings.dnsServer.isEmpty, alias != .ignore, let resolver = ZoneServer.system else {
            return [name]
        }
        let target = await ZoneServer.target(of: name) { try await resolver.ask(.soa, of: $0) }
        return target == name || alias == .follow ? [target] : [target, name]
    }

    /// Waits until the zone's name servers have the record. Those that cannot be asked from here are left out.
    private func propagation(within timeout: Duration) async throws -> Propagation {
        let deadline = Clock.now + timeout
        let guide = settings.dnsServer.isEmpty ? ZoneServer.system : try? ZoneServer(address: settings.dnsServer)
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
                try await Clock.sleep(for: ACMELimits.propagationPoll)
            } else {
                isSeen = isSeen || response != nil
                waiting.removeFirst()
            }
        }
        return isSeen ? .complete : .unknown
    }

    private func change(_ name: String, adds: Bool) async throws {
        if settings.dnsProvider.name == DNSProvider.cloudflare {
            return try await HTTPClient.using(tls: .makeClientConfiguration(), proxy: proxy) { http in
                try await Cloudflare(settings.dnsProvider, http).change(name, text: value, adds: adds)
            }
        }
        let verb = adds ? "present" : "cleanup"
        if settings.dnsProvider.isSet { return try await runLexicon(verb, name) }
        guard settings.dnsHook.isEmpty else { return try await runHook(verb, name) }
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
        let nothing = SharedDescriptor(try File.open("/dev/null", O_RDONLY))
        let streams = [nothing.descriptor.number, STDERR_FILENO, STDERR_FILENO]
        defer { withExtendedLifetime(nothing) {} }
        guard let reason = try await run([hook, verb, name + ".", value], streams: streams) else { return }
        throw Failure(.unknown, "`\(hook) \(verb)` \(reason) for \(name): its output is in the leader's log")
    }

    /// Runs the shipped hook. It reads the credentials from its input, and prints one line without them if it fails.
    private func runLexicon(_ verb: String, _ name: String) async throws {
        let own = (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")) ?? ""
        let prefixes = ["/" + own.split(separator: "/").dropLast(2).joined(separator: "/"), "/usr/local", "/usr"]
        guard let hook = prefixes.map({ $0 + "/lib/swarm/dns-lexicon" }).first(where: { access($0, X_OK) == 0 }) else {
            throw Failure(.notFound, "/usr/lib/swarm/dns-lexicon is missing: install swarmd's package on every manager")
        }
        let provider = settings.dnsProvider
        let credentials = [UInt8](try JSONEncoder().encode(provider.credentials))
        let files = [
            SharedDescriptor(try File.inMemory(named: "credentials", credentials)),
            SharedDescriptor(try File.inMemory(named: "output", [])),
            SharedDescriptor(try File.open("/dev/null", O_WRONLY)),
        ]
        defer { withExtendedLifetime(files) {} }
        let command = [hook, provider.name, provider.zone, verb, name, value]
        guard let reason = try await run(command, streams: files.map { $0.descriptor.number }) else { return }
        let said = String(try File.readText(files[1].descriptor.path).stripped).quotable
        throw Failure(
            .unavailable,
            "cannot change \(name) at \(provider.name): \(said.isEmpty ? "\(hook), which needs Python, \(reason)" : said)"
        )
    }

    /// - Returns: how the hook has failed; nil if it has succeeded.
    private func run(_ command: [String], streams: [Int32]) async throws -> String? {
        try Task.checkCancellation()
        let environment = ProcessInfo.processInfo.environment.filter { $0.key != "NOTIFY_SOCKET" }
        let pid = try ChildProcess.spawn(
            try File.open("/usr/bin/env", O_RDONLY),
            arguments: ["env", "timeout", "-k", "\(ACMELimits.hookKillSeconds)", "\(ACMELimits.hookSeconds)"] + command,
            environment: environment.map { "\($0.key)=\($0.value)" }, descriptors: streams)
        let process = try? SharedDescriptor(Signal.openProcess(pid))
        let end = try await withTaskCancellationHandler {
            try await OwnThread.run("dns-hook") { try ChildProcess.wait(pid) }
        } onCancel: {
            if let process { try? Signal.send(Signal.terminate, to: process.descriptor) }
        }
        if end.exitCode == 0 { return nil }
        // 124 is the exit code of timeout(1).
        return end.exitCode == 124 ? "took more than \(ACMELimits.hookSeconds) s" : "exited with \(end.exitCode)"
    }
}
