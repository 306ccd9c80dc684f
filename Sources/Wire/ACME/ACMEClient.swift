public import AsyncHTTPClient
public import ClusterModel
import FoundationEssentials
import LinuxSystem
import NIOCore
import NIOHTTP1
import NIOSSL
import Primitives

/// Speaks RFC 8555 with an authority, for one account and one task.
public final class ACMEClient {
    struct Answer: Sendable {
        var status: UInt
        var headers = HTTPHeaders()
        var body = Data()

        var retryAfter: Duration? {
            headers.first(name: "Retry-After").flatMap { ACMERefusal.delay($0, now: Clock.wallTime) }
        }
    }

    /// Sends a GET, or a POST if there is a body.
    typealias Transport = (_ url: String, _ body: Data?) async throws -> Answer

    private struct Directory: Decodable {
        var newNonce = ""
        var newAccount = ""
        var newOrder = ""
        var renewalInfo: String?
    }

    private struct Account: Decodable {
        var contact: [String]?
    }

    public let key: ACMEKey
    private let settings: ACMESettings
    private let transport: Transport
    private let sleep: (Duration) async throws -> Void
    private var directory = Directory()
    private var account: String?
    private var nonce: String?

    init(_ settings: ACMESettings, sleep: @escaping (Duration) async throws -> Void, transport: @escaping Transport)
        throws
    {
        key = try ACMEKey(bytes: settings.accountKey)
        self.settings = settings
        self.sleep = sleep
        self.transport = transport
    }

    /// Runs `body` with a client, which must call ``register()`` before it orders.
    public static func using<Value>(
        _ settings: ACMESettings, proxy: HTTPClient.Configuration.Proxy?, _ body: (ACMEClient) async throws -> Value
    ) async throws -> Value {
        var tls = TLSConfiguration.makeClientConfiguration()
        if !settings.roots.isEmpty {
            let roots = try NIOSSLCertificate.fromPEMBytes(Array(settings.roots.utf8))
            tls.trustRoots = .file(try TrustedAuthorities.file(roots) { (try $0.toDERBytes(), $0.notValidAfter) })
        }
        return try await HTTPClient.using(tls: tls, proxy: proxy) { http in
            let client = try ACMEClient(
                settings, sleep: { try await Clock.sleep(for: $0) },
                transport: { try await ACMEClient.send($1, to: $0, http) })
            return try await body(client)
        }
    }

    public func readDirectory() async throws {
        let listing = try await retrying { try await exchange(settings.directoryURL, nil, "its directory") }
        directory = try decode(listing, "its directory")
    }

    /// Asks when to renew a certificate. It needs ``readDirectory()``, but no account.
    ///
    /// - Returns: nil if the authority does not offer that.
    public func renewalInformation(of pem: String) async throws -> RenewalInformation? {
        guard let base = directory.renewalInfo, let name = RenewalInformation.identifier(of: pem) else { return nil }
        let (url, subject) = (base + (base.hasSuffix("/") ? "" : "/") + name, "the renewal window")
        let answer = try await retrying { try await exchange(url, nil, subject) }
        return try RenewalInformation(try decode(answer, subject), retryAfter: answer.retryAfter)
    }

    /// Finds the key's account or creates it, which agrees to the authority's terms of service.
    public func register() async throws {
        try await readDirectory()
        let contact = settings.email.isEmpty ? [] : ["mailto:" + settings.email]
        let answer = try await post(directory.newAccount, ACMENewAccount(contact: contact), "the account")
        let url = try location(in: answer, "the account")
        account = url
        let stored: Account = try decode(answer, "the account")
        if answer.status == 200, stored.contact ?? [] != contact {
            _ = try await post(url, ["contact": contact], "the account's contact")
        }
    }

    /// - Parameter pem: the host's present certificate from this authority, which may exempt its renewal from rate limits.
    /// - Returns: the order's URL.
    public func newOrder(for host: HostName, replacing pem: String? = nil) async throws -> String {
        var payload = ACMENewOrder(identifiers: [["type": "dns", "value": host.description]])
        if let pem, directory.renewalInfo != nil { payload.replaces = RenewalInformation.identifier(of: pem) }
        do {
            return try location(in: try await post(directory.newOrder, payload, "the order"), "the order")
        } catch let refusal as ACMERefusal where payload.replaces != nil && ![429, 503].contains(refusal.status) {
            // An abandoned order may count as the replacement, or the authority may have forgotten the certificate.
            return try await newOrder(for: host)
        }
    }

    /// Fetches an order, until it has none of the statuses `passing`.
    public func order(at url: String, after passing: Set<ACMEStatus> = []) async throws -> ACMEOrder {
        try await poll(url, "the order") { !passing.contains($0.status) }
    }

    /// Fetches a finalized order, until it is valid or has failed. A lagging replica may still report it as pending.
    public func outcome(ofOrder url: String) async throws -> ACMEOrder {
        try await order(at: url, after: [.pending, .ready, .processing])
    }

    /// Fetches an authorization, until it has none of the statuses `passing`.
    public func authorization(at url: String, after passing: Set<ACMEStatus> = []) async throws -> ACMEAuthorization {
        try await poll(url, "the authorization") { !passing.contains($0.status) }
    }

    /// Asks the authority to validate a challenge of the authorization at `url`.
    public func accept(_ challenge: ACMEAuthorization.Challenge, of url: String) async throws {
        do {
            _ = try await post(challenge.url, [String: String](), "the challenge")
        } catch let refusal as ACMERefusal where refusal.isFinal {
            // A former leader's request may have got there first.
            let present = try await authorization(at: url)
            if present.status == .pending, present.challenges.allSatisfy({ $0.status == .pending }) { throw refusal }
        }
    }

    public func finalize(_ order: ACMEOrder, host: HostName, key: ACMEKey) async throws {
        do {
            _ = try await post(order.finalize, ["csr": try key.signingRequest(for: host).base64URL], "the CSR")
        } catch let refusal as ACMERefusal where refusal.problem?.kind == "orderNotReady" {
            // A former leader's request got there first, with the same key. The order's status tells the rest.
        }
    }

    public func chain(of order: ACMEOrder, host: HostName, key: ACMEKey) async throws -> IssuedChain {
        guard let url = order.certificate else { throw Failure(.unknown, "the authority's order has no certificate") }
        let answer = try await post(url, nil, "the download")
        return try IssuedChain(String(decoding: answer.body, as: UTF8.self), host: host, key: key)
    }

    // MARK: Requests

    private func poll<Value: Decodable>(_ url: String, _ subject: String, until isDone: (Value) -> Bool) async throws
        -> Value
    {
        let deadline = Clock.now + ACMELimits.decision
        var backoff = ACMELimits.polls
        while true {
            let answer = try await post(url, nil, subject)
            let value: Value = try decode(answer, subject)
            if isDone(value) { return value }
            let delay = max(backoff.next(), answer.retryAfter ?? .zero)
            guard Clock.now + delay < deadline else {
                let problem = ACMEProblem(detail: "it has not decided yet")
                throw ACMERefusal(subject: subject, status: answer.status, problem: problem, retryAfter: delay)
            }
            try await sleep(delay)
        }
    }

    /// - Parameter payload: nil for POST-as-GET.
    private func post(_ url: String, _ payload: (any Encodable)?, _ subject: String) async throws -> Answer {
        let content = try payload.map { try Data(json: $0) } ?? Data()
        return try await retrying {
            if nonce == nil { _ = try await exchange(directory.newNonce, nil, "a nonce") }
            guard let fresh = nonce.take() else { throw Failure(.unknown, "the authority sent no nonce") }
            return try await exchange(url, key.signed(content, url: url, nonce: fresh, account: account), subject)
        }
    }

    /// Repeats a request at once after a refused nonce, and with a delay after a transient refusal.
    private func retrying(_ request: () async throws -> Answer) async throws -> Answer {
        var (nonceRetries, delays) = (ACMELimits.nonceRetries, ACMELimits.transientDelays[...])
        while true {
            do {
                return try await request()
            } catch let refusal as ACMERefusal where refusal.problem?.kind == "badNonce" && nonceRetries > 0 {
                nonceRetries -= 1
            } catch let refusal as ACMERefusal where refusal.isTransient {
                guard let delay = delays.popFirst() else { throw refusal }
                try await sleep(max(delay, refusal.retryAfter ?? .zero))
            }
        }
    }

    private func exchange(_ url: String, _ body: Data?, _ subject: String) async throws -> Answer {
        guard url.hasPrefix("https://") else {
            throw Failure(.invalidArgument, "the authority's URL for \(subject) is not https: \(url.quotable)")
        }
        let answer = try await transport(url, body)
        nonce = answer.headers.first(name: "Replay-Nonce")
        if (200..<300).contains(answer.status) { return answer }
        let problem = try? JSONDecoder().decode(ACMEProblem.self, from: answer.body)
        throw ACMERefusal(
            subject: subject, status: answer.status, problem: problem?.type == nil ? nil : problem,
            retryAfter: answer.retryAfter)
    }

    private func decode<Value: Decodable>(_ answer: Answer, _ subject: String) throws -> Value {
        guard let value = try? JSONDecoder().decode(Value.self, from: answer.body) else {
            throw Failure(
                .unknown, "the answer for \(subject) is not ACME: is \(settings.directoryURL) an authority's directory?"
            )
        }
        return value
    }

    private func location(in answer: Answer, _ subject: String) throws -> String {
        guard let url = answer.headers.first(name: "Location"), url.hasPrefix("https://"),
            url.utf8.count <= ACMELimits.urlBytes
        else { throw Failure(.unknown, "the authority sent no https URL for \(subject)") }
        return url
    }

    private static func send(_ body: Data?, to url: String, _ http: HTTPClient) async throws -> Answer {
        do {
            return try await limited(to: ACMELimits.request) {
                var request = HTTPClientRequest(url: url)
                request.headers.add(name: "User-Agent", value: "swarm")
                if let body {
                    request.method = .POST
                    request.headers.add(name: "Content-Type", value: "application/jose+json")
                    request.body = .bytes(Array(body))
                }
                let response = try await http.execute(request, deadline: .distantFuture)
                let content = try await response.body.collect(upTo: ACMELimits.answerBytes)
                return Answer(
                    status: response.status.code, headers: response.headers, body: Data(content.readableBytesView))
            }
        } catch is NIOTooManyBytesError {
            throw Failure(.resourceExhausted, "the authority's answer exceeds \(ACMELimits.answerBytes) bytes")
        } catch {
            let problem = ConnectionProblem(error)
            let advice =
                problem == .tls ? ": set a private authority's root with \(Remedy.setAuthorityRoot)" : ""
            throw Failure(.unavailable, "the leader cannot reach the authority at \(url.quotable): \(problem)\(advice)")
        }
    }
}
