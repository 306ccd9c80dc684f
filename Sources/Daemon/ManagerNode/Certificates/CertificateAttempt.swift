import ACME
import AsyncHTTPClient
public import ClusterModel
import FoundationEssentials
import ImageStore
import LinuxSystem
import Logging
import Orchestration
import Primitives

/// One attempt to get a host's certificate.
///
/// Whatever a successor needs is stored before the step that depends on it: the order's URL before its challenge, a TXT
/// value before its record, the key before finalization. An order is finalized only once, so a change of leader never
/// causes a second certificate.
final class CertificateAttempt {
    private let host: HostName
    private let settings: ACMESettings
    private let usesDNS: Bool
    private let store: CertificateStore
    private let log: Logger
    private var record: HostCertificate
    private var failureCause: CertificateCause?
    /// The TXT record that this attempt has set.
    private var published: ChallengeRecord?

    init(host: HostName, settings: ACMESettings, usesDNS: Bool, store: CertificateStore, log: Logger) {
        self.host = host
        self.settings = settings
        self.usesDNS = usesDNS
        self.store = store
        self.log = log
        record = store.record(of: host)
    }

    /// - Parameter registration: its ring is the turn to register.
    /// - Throws: only if the outcome cannot be stored.
    func run(registration: Bell) async throws {
        record.beginAttempt(with: settings, at: Clock.wallTime)
        try await save()
        do {
            let chain = try await ACMEClient.using(settings, proxy: Self.proxy(for: settings)) { client in
                for await _ in registration.rings {
                    defer { registration.ring() }
                    try await client.register()
                    break
                }
                try Task.checkCancellation()
                return try await obtain(client)
            }
            record.finishAttempt(
                pem: chain.pem, notBefore: chain.notBefore, notAfter: chain.notAfter, at: Clock.wallTime)
            log.info("certificate for \(host): issued, valid until \(chain.notAfter.rfc3339)")
        } catch let unsaved as Unsaved {
            throw unsaved.cause
        } catch {
            try Task.checkCancellation()
            await removeDNSRecord()
            let reason = (error as? Failure)?.message ?? "\(error)"
            record.failAttempt(
                reason, cause: failureCause, retryAfter: (error as? ACMERefusal)?.retryAfter, at: Clock.wallTime)
            log.warning("certificate for \(host): \(reason); next attempt at \(record.retryAt.rfc3339)")
        }
        try await save()
    }

    /// Progress could not be stored. That is no fault of the host, so the attempt is resumed like an interrupted one.
    private struct Unsaved: Error {
        var cause: any Error
    }

    /// The daemon's proxy for the authority.
    static func proxy(for settings: ACMESettings) throws -> HTTPClient.Configuration.Proxy? {
        try proxy(at: settings.directoryURL)
    }

    fileprivate static func proxy(at url: String) throws -> HTTPClient.Configuration.Proxy? {
        let proxies = try ProxySettings { ProcessInfo.processInfo.environment[$0] }
        guard let proxy = proxies.server(for: url) else { return nil }
        return .server(
            host: proxy.host, port: proxy.port,
            authorization: proxy.account.map { .basic(username: $0.username, password: $0.password) })
    }

    private func save() async throws {
        do { try await store.save(record) } catch { throw Unsaved(cause: error) }
        record.meta = store.record(of: host).meta
    }

    private func obtain(_ client: ACMEClient) async throws -> IssuedChain {
        if record.orderURL.isEmpty {
            let present = record.directory == settings.directoryURL ? record.pem : nil
            record.orderURL = try await client.newOrder(for: host, replacing: present)
            try await save()
        }
        do {
            return try await complete(client)
        } catch let refusal as ACMERefusal where refusal.isFinal {
            record.dropOrder()
            throw refusal
        }
    }

    private func complete(_ client: ACMEClient) async throws -> IssuedChain {
        var order = try await client.order(at: record.orderURL)
        if order.status == .pending || order.status == .invalid {
            // An order for one host has one authorization. That of an invalid order tells the reason.
            if let url = order.authorizations.first { try await authorize(at: url, client) }
            order = try await client.order(at: record.orderURL, after: [.pending])
        }
        await removeDNSRecord()
        if order.status == .ready {
            if record.orderKey.isEmpty {
                record.orderKey = ACMEKey().bytes
                try await save()
            }
            try await client.finalize(order, host: host, key: ACMEKey(bytes: record.orderKey))
        }
        order = try await client.outcome(ofOrder: record.orderURL)
        guard order.status == .valid else {
            throw abandon("the authority gave up the order: \(order.error?.description ?? order.status.rawValue)")
        }
        // A backup may have been restored from before the order was finalized.
        guard !record.orderKey.isEmpty else { throw abandon("the order was finalized with a key that is not stored") }
        let chain = try await client.chain(of: order, host: host, key: ACMEKey(bytes: record.orderKey))
        guard Clock.wallTime < chain.notAfter else {
            throw abandon("the new certificate expired at \(chain.notAfter.rfc3339): check the leader's clock")
        }
        return chain
    }

    private func authorize(at url: String, _ client: ACMEClient) async throws {
        var authorization = try await client.authorization(at: url)
        var lagging: String?
        if authorization.status == .pending, authorization.challenges.allSatisfy({ $0.status == .pending }) {
            let type = usesDNS ? "dns-01" : "http-01"
            guard let challenge = authorization.challenges.first(where: { $0.type == type }),
                let token = challenge.token
            else { throw abandon("the authority offers no \(type) challenge for \(host)") }
            if usesDNS { lagging = try await addDNSRecord(client.key.dnsValue(for: token)) }
            try await client.accept(challenge, of: url)
        }
        authorization = try await client.authorization(at: url, after: [.pending])
        if authorization.status == .valid { return }
        let problem = authorization.challenges.compactMap(\.error).first
        if !usesDNS { failureCause = .httpValidation }
        throw abandon(
            record.validationFault(usesDNS: usesDNS) + (problem?.description ?? authorization.status.rawValue)
                + (lagging.map { "; the name server \($0) did not get the TXT record in time" } ?? ""))
    }

    /// Makes the next attempt begin a new order.
    private func abandon(_ reason: String) -> Failure {
        record.dropOrder()
        return Failure(.failedPrecondition, reason)
    }

    private var dnsRecord: ChallengeRecord {
        get throws { try published ?? settings.record(host.challengeName, value: record.dnsValue) }
    }

    /// - Returns: a name server that did not get it in time.
    private func addDNSRecord(_ value: String) async throws -> String? {
        if record.dnsValue != value {
            await removeDNSRecord()
            record.dnsValue = value
            try await save()
        }
        var challenge = try dnsRecord
        let lagging = try await challenge.publish(isRetry: record.attempts > 1)
        published = challenge
        return lagging
    }

    /// A record that stays does no harm, so a failure here does not hold up the certificate.
    private func removeDNSRecord() async {
        if record.dnsValue.isEmpty { return }
        do {
            try await dnsRecord.cleanUp()
        } catch {
            log.warning("certificate for \(host): a TXT record may be left at \(host.challengeName): \(error)")
        }
        (record.dnsValue, published) = ("", nil)
    }
}

extension ACMESettings {
    fileprivate func record(_ name: String, value: String) throws -> ChallengeRecord {
        let proxy = try CertificateAttempt.proxy(at: dnsProvider.cloudflareURL)
        return ChallengeRecord(name: name, value: value, settings: self, proxy: proxy)
    }

    /// Sets and removes a record in the DNS provider's zone.
    public func tryDNSProvider() async throws {
        let value = "swarm-test-\(UInt64.random(in: .min ... .max))"
        try await record(try HostName(dnsProvider.zone).challengeName, value: value).tryProvider()
    }
}
