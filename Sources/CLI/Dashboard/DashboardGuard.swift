import ClusterModel
import Crypto
import FoundationEssentials
import Operations
import Primitives
import SwarmClient

/// The parts of a request that identify its sender.
struct DashboardCaller: Hashable {
    /// The kind of resource requested, as far as it matters for authorization.
    enum Wish: Hashable {
        /// A static file of the page, which reveals nothing about the cluster.
        case file
        case login
        case cluster
        /// A shell counts as a change, although WebSockets open with `GET`.
        case shell
    }

    /// Whether the request changes state, like `POST`.
    var isChange: Bool
    /// The header `Host`; nil where there is none, or more than one.
    var host: String?
    var origin: String?
    /// The header `Sec-Fetch-Site`, in which browsers describe the requesting page.
    var site: String?
    /// The cookies by name.
    var cookies: [String: String] = [:]
    /// A random value that the page keeps in its origin's storage. A session that began with one needs it besides its
    /// cookie, which browsers also send to the tasks at other ports of the host.
    var pageKey = ""
    /// The token of the link that the command printed.
    var token: String?
    var wish = Wish.cluster
    /// The client's IP address.
    var address = ""
    /// The header ``ServedDashboard/proofHeader`` of a request that came by HTTPS.
    var proof: String?
    /// The IP address that has connected, which may be a reverse proxy's.
    var peer = ""
    /// The ``BrowserName``.
    var client = ""
}

/// Access control for the dashboard, which may have the full power of the API. Times are relative to an arbitrary
/// origin.
///
/// Other pages in the same browser must not reach the dashboard, not even through a name that resolves to this machine.
package struct DashboardGuard {
    enum Verdict: Hashable {
        case admitted
        /// Admitted through the link; the browser presents this cookie from now on.
        case enters(cookie: String)
        case refused(String)
        /// The browser is not logged in, or its session has expired.
        case isOut
    }

    /// The authentication method.
    private enum Door {
        /// The token is valid until its first use. From then on, that browser presents the session.
        case link(token: String?, session: String)
        /// People log in as themselves.
        case logins
    }

    /// The cookie's name. It is unique per dashboard, because browsers share cookies between all ports of a host.
    private let cookie: String
    private let hostNames: [String]
    /// Another name gains nothing where every page needs TLS and a login: the browser has no cookie for it.
    private var admitsAnyName = false
    /// Set behind the front door, which adds it to each request.
    private var proof: SHA256Digest?
    /// Set behind the user's own reverse proxy, which alone may connect.
    private var proxies: DashboardProxies?
    /// The end of the refusals of a wrong `Host` and of a wrong `Origin`.
    private let nameAdvice: String
    /// Whether the dashboard itself, or the front door, terminates TLS.
    private let isSecure: Bool
    private var door: Door
    private(set) var sessions = DashboardSessions()

    /// - Parameters:
    ///   - name: unique among the dashboards of a machine.
    ///   - token: admits only the first browser that presents it.
    ///   - session: the cookie value of that browser. Both must be unguessable.
    ///   - hostNames: the allowed host names, besides IP addresses and `localhost`.
    init(name: String, token: String, session: String, hostNames: [String] = [], isSecure: Bool = false) {
        cookie = "swarm-" + name
        door = .link(token: token, session: session)
        self.hostNames = hostNames.map { $0.lowercased() }
        self.isSecure = isSecure
        nameAdvice =
            "Use an IP address or localhost in the URL, or a name that `swarmctl dashboard --host-name` allows. A reverse "
            + "proxy must pass on the Host header with its port"
    }

    /// Admits only people who log in as themselves.
    init(_ served: ServedDashboard) throws {
        cookie = "swarm-" + (served.host.isEmpty ? "\(served.port)" : "door")
        door = .logins
        isSecure = true
        admitsAnyName = served.host.isEmpty
        hostNames = served.host.isEmpty ? served.hostNames : [served.host]
        if !served.host.isEmpty {
            guard !served.proof.isEmpty else { throw CommandFailure("the dashboard's settings lack their proof") }
            proof = SHA256.hash(data: Array(served.proof.utf8))
            nameAdvice = "The dashboard's host name is \(served.host)"
        } else if let name = served.hostNames.first {
            proxies = DashboardProxies(served)
            nameAdvice = "Open https://\(name), or give your address to `swarmctl dashboard enable` with --host-name"
        } else {
            nameAdvice =
                "Behind a reverse proxy of your own, run `swarmctl dashboard enable` with --host-name and --trusted-proxy"
        }
    }

    var hasLogin: Bool { if case .logins = door { true } else { false } }

    mutating func judge(_ caller: DashboardCaller, at now: Duration = .zero) -> Verdict {
        guard proxies?.contains(caller.peer) ?? true else {
            return .refused(
                "the dashboard answers only its reverse proxy. If that is \(caller.peer), run "
                    + "`swarmctl dashboard enable` again, with --trusted-proxy \(caller.peer)")
        }
        // Digests are compared in constant time.
        guard proof == nil || proof == SHA256.hash(data: Array((caller.proof ?? "").utf8)) else {
            return .refused("the dashboard answers only by HTTPS, through the reverse proxy")
        }
        guard let host = caller.host, let name = DashboardGuard.name(in: host), isOwn(name) else {
            return .refused("this host name is refused, as others may control it. " + nameAdvice)
        }
        // With a password login, static files are public, so that links from other sites can open the login page.
        if hasLogin, caller.wish == .file { return .admitted }
        // `same-site` is rejected too, because it includes other ports of this machine.
        guard caller.site.map({ ["same-origin", "none"].contains($0) }) ?? true,
            caller.origin.map({ isOwn(origin: $0, host: host, name: name) }) ?? !caller.isChange
        else {
            return .refused("requests from other web pages are refused. " + nameAdvice)
        }
        switch door {
        case .logins: return caller.wish == .login || use(caller, at: now) ? .admitted : .isOut
        case .link(let token?, let session) where !caller.isChange && caller.token == token:
            door = .link(token: nil, session: session)
            return .enters(cookie: text(ofCookie: session, for: caller))
        case .link:
            return isIn(caller, at: now)
                ? .admitted : .refused("open the link that `swarmctl dashboard` prints; it works once, in one browser")
        }
    }

    // MARK: Sessions

    /// Whether the caller has a valid session.
    func isIn(_ caller: DashboardCaller, at now: Duration) -> Bool { session(of: caller, at: now) != nil }

    /// Like ``isIn(_:at:)``, and restarts the session's idle timeout.
    mutating func use(_ caller: DashboardCaller, at now: Duration) -> Bool {
        guard let entry = session(of: caller, at: now) else { return false }
        sessions.noteUse(of: entry.session, at: now)
        return true
    }

    func session(of caller: DashboardCaller, at now: Duration) -> DashboardSessions.Entry? {
        guard case .link(nil, let session) = door else {
            return claimed(by: caller).compactMap { sessions.entry($0, at: now) }.first
        }
        return shown(by: caller).contains(session) ? DashboardSessions.Entry(session: session, end: now) : nil
    }

    /// The daemon limits each user's sessions, and counts expired ones until they are closed.
    mutating func closeEndedSessions(at now: Duration) { sessions.closeEnded(at: now) }

    /// Gives a seat to a session that the daemon has accepted.
    mutating func admit(_ session: String, to seat: DashboardSeat?, at now: Duration) {
        sessions.open(session, seat: seat, at: now)
    }

    mutating func logOut(_ caller: DashboardCaller) {
        for session in claimed(by: caller) { sessions.close(session) }
    }

    /// The secrets of the sessions that the caller may have.
    func claimed(by caller: DashboardCaller) -> [String] {
        shown(by: caller).flatMap { caller.pageKey.isEmpty ? [$0] : [$0 + caller.pageKey, $0] }
    }

    /// - Parameter value: must be unguessable, and never come from the browser.
    func cookie(ofSession value: String, stays: Bool, for caller: DashboardCaller) -> String {
        text(ofCookie: value, for: caller) + (stays ? "; Max-Age=\(DashboardLimits.staySeconds)" : "")
    }

    /// The prefix keeps pages without TLS from setting the cookie (RFC 6265bis §4.1.3).
    private static let securePrefix = "__Host-"

    private static let knownSuffix = "-known"

    /// The token with which the daemon recognizes a browser that has logged in before.
    func knownBrowser(of caller: DashboardCaller) -> String? { shown(by: caller, suffix: Self.knownSuffix).last }

    func cookie(ofKnownBrowser token: String, for caller: DashboardCaller) -> String {
        text(ofCookie: token, suffix: Self.knownSuffix, for: caller)
            + "; Max-Age=\(DashboardLimits.knownBrowserSeconds)"
    }

    /// Removes the session's cookie from the browser.
    func expiredCookie(for caller: DashboardCaller) -> String { text(ofCookie: "", for: caller) + "; Max-Age=0" }

    /// With TLS, a cookie without the prefix does not count: a sibling domain may have set it.
    private func shown(by caller: DashboardCaller, suffix: String = "") -> [String] {
        ((isSecure ? [] : [""]) + [Self.securePrefix]).compactMap { caller.cookies[$0 + cookie + suffix] }
    }

    private func text(ofCookie value: String, suffix: String = "", for caller: DashboardCaller) -> String {
        let text = "\(cookie)\(suffix)=\(value); HttpOnly; SameSite=Strict; Path=/"
        let isSecure = isSecure || caller.origin?.hasPrefix("https://") == true
        return isSecure ? DashboardGuard.securePrefix + text + "; Secure" : text
    }

    // MARK: Names

    /// Whether the name needs no DNS lookup, or is one that the operator allowed.
    private func isOwn(_ name: String) -> Bool {
        admitsAnyName || name == "localhost" || AddressText.isValid(name) || hostNames.contains(name.lowercased())
    }

    /// Whether the request comes from the dashboard's own page.
    private func isOwn(origin: String, host: String, name: String) -> Bool {
        if origin == (isSecure ? "https://" : "http://") + host { return true }
        // A reverse proxy terminates TLS. It either passes on the browser's `Host` or replaces it.
        return hostNames.contains(name.lowercased()) && origin == "https://" + host
            || hostNames.contains { origin == "https://" + $0 }
    }

    /// Whether the text is an IP address or a host name without a port.
    package static func isName(_ text: String) -> Bool {
        if AddressText.isValid(text) { return true }
        return !text.isEmpty && text.utf8.allSatisfy { $0.isLetterOrDigit || "-._".utf8.contains($0) }
    }

    /// Returns a `Host` header without its port; nil if it is malformed.
    static func name(in host: String) -> String? {
        var name = host[...]
        if let colon = name.lastIndex(of: ":"), !name.hasSuffix("]") {
            guard UInt16(name[name.index(after: colon)...]) != nil else { return nil }
            name = name[..<colon]
        }
        guard name.hasPrefix("[") else { return name.contains(":") ? nil : String(name) }
        guard name.hasSuffix("]"), name.contains(":") else { return nil }
        return String(name.dropFirst().dropLast())
    }

    /// 256 random bits.
    package static func secret() -> String {
        Hexadecimal.text(of: (0..<32).map { _ in UInt8.random(in: .min ... .max) })
    }
}
