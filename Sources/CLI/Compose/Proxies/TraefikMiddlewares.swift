import ClusterModel
import Primitives
import SettingParsers

/// The combined effect of a Traefik router's middlewares.
struct TraefikMiddlewares {
    private var prefixes: [String]?
    private var users: [UInt8]?
    private var compresses = false
    private var patterns: [(middleware: String, redirect: TraefikRedirect)] = []
    /// The settings `allow`, `forwardAuth` and `forwardAuthHeaders`.
    private var guards: [HTTPRoute.Key: String] = [:]
    /// Values by the header's name in lower case, for `headers` and `requestHeaders`.
    private var headers: [HTTPRoute.Key: [String: String]] = [:]

    /// The options of `headers` that give a response header's value.
    private static let valueHeaders = [
        "customframeoptionsvalue": "x-frame-options", "custombrowserxssvalue": "x-xss-protection",
        "contentsecuritypolicy": "content-security-policy", "referrerpolicy": "referrer-policy",
        "contentsecuritypolicyreportonly": "content-security-policy-report-only",
        "permissionspolicy": "permissions-policy",
    ]
    /// The options of `headers` that switch on a fixed response header, unless one of ``valueHeaders`` gives its value.
    private static let fixedHeaders = [
        "framedeny": ("x-frame-options", "DENY"), "browserxssfilter": ("x-xss-protection", "1; mode=block"),
        "contenttypenosniff": ("x-content-type-options", "nosniff"),
    ]
    /// The middlewares that are dropped, each with the consequence.
    private static let dropped = ["retry": "the reverse proxy retries by its own rules"]

    /// - Parameter settings: the labels of one middleware, with keys such as `stripprefix.prefixes`.
    mutating func append(_ settings: [String: String], named name: String, _ notes: inout [String]) throws(Failure) {
        let kind = String(settings.keys.min()?.prefix { $0 != "." } ?? "")
        var options = Options(middleware: name, kind: kind, unread: settings)
        switch kind {
        case "redirectscheme" where options.take("scheme") == "https":
            _ = (options.take("permanent"), options.take("port"))
        case "stripprefix" where prefixes == nil:
            prefixes = ProxyTranslation.list(options.take("prefixes"))
            _ = options.take("forceslash")
        case "basicauth" where users == nil:
            try readLogin(&options)
            if options.take("realm") != nil { notes.append("the realm of the middleware \(name) is ignored") }
        case "ipallowlist" where guards[.allow] == nil, "ipwhitelist" where guards[.allow] == nil:
            guard let ranges = options.take("sourcerange") else { throw options.refusal("\(kind) without sourcerange") }
            guards[.allow] = ProxyTranslation.list(ranges).joined(separator: ",")
        case "forwardauth" where guards[.forwardAuth] == nil:
            guard let address = options.take("address") else { throw options.refusal("forwardauth without address") }
            guards[.forwardAuth] = address
            let copied = ProxyTranslation.list(options.take("authresponseheaders"))
            if !copied.isEmpty { guards[.forwardAuthHeaders] = copied.joined(separator: ",") }
            // The cluster's trusted proxies decide whose headers are believed.
            _ = try options.isOn("trustforwardheader")
        case "compress": readCompression(&options, &notes)
        case "redirectregex" where prefixes == nil:
            guard let pattern = options.take("regex"), let replacement = options.take("replacement") else {
                throw options.refusal("redirectregex without regex or replacement")
            }
            let isPermanent = try options.isOn("permanent")
            patterns.append(
                (name, TraefikRedirect(pattern: pattern, replacement: replacement, isPermanent: isPermanent)))
        case "headers": try readHeaders(&options)
        default:
            guard let effect = Self.dropped[kind] else { throw options.refusal(kind) }
            options.unread = settings.filter { $0.key.prefix { $0 != "." } != kind }
            notes.append("the middleware \(name) is ignored: \(effect)")
        }
        if let key = options.unread.keys.min() { throw options.refusal(key) }
    }

    /// - Parameter path: the rule's `PathPrefix`; nil for all paths.
    func route(at path: String?) throws(Failure) -> ProxyTranslation.Route {
        var route = ProxyTranslation.Route(settings: guards, users: users)
        route.settings[.path] = path
        if compresses { route.settings[.compress] = "true" }
        for (key, values) in headers {
            route.settings[key] = TextList.text(of: values.map { "\($0.key): \($0.value)" }.sorted())
        }
        // Traefik strips the first prefix that matches a request.
        let own = path ?? "/"
        guard let prefix = prefixes?.first(where: { own.hasPrefix($0) || $0.hasPrefix(own) }) else { return route }
        guard path == prefix || path == prefix + "/" else {
            throw ProxyTranslation.refusal("stripprefix removes \(prefix), which is not the router's PathPrefix")
        }
        route.settings[.stripPath] = "true"
        return route
    }

    /// The value of `redirects` for one host and `PathPrefix`; nil if no pattern applies there.
    func redirects(host: String, path: String) throws(Failure) -> String? {
        func covers(_ line: String, _ other: String) -> Bool {
            let source = String(line.prefix { $0 != " " })
            return other.hasPrefix(source.hasSuffix("*") ? String(source.dropLast()) : source + " ")
        }
        var kept: [String] = []
        for (name, redirect) in patterns {
            guard let lines = redirect.lines(host: host), !lines.contains(where: { $0.contains("$") }) else {
                throw ProxyTranslation.refusal(
                    "redirectregex of the middleware \(name) is not understood: only fixed paths and prefixes are")
            }
            // In Traefik the first match wins.
            for line in lines where line.hasPrefix(path) || covers(line, path) {
                if !kept.contains(where: { covers($0, line) }) { kept.append(line) }
            }
        }
        return kept.isEmpty ? nil : TextList.text(of: kept)
    }

    private mutating func readCompression(_ options: inout Options, _ notes: inout [String]) {
        if Scalars.bool(options.unread.removeValue(forKey: "compress") ?? "true") != false { compresses = true }
        let excluded = ProxyTranslation.list(options.take("excludedcontenttypes")).filter { $0 != "text/event-stream" }
        let textual = ["text/", "json", "xml", "script"]
        if let type = excluded.first(where: { type in textual.contains { type.contains($0) } }) {
            compresses = false
            notes.append("the middleware \(options.middleware) is ignored: compress cannot leave out \(type)")
        }
        for key in options.unread.keys.sorted() where key.hasPrefix("compress.") {
            options.unread[key] = nil
            notes.append("\(key) of the middleware \(options.middleware) is ignored: text is compressed with gzip")
        }
    }

    private mutating func readLogin(_ options: inout Options) throws(Failure) {
        guard let text = options.take("users") else { throw options.refusal("basicauth without users") }
        let file = Array(text.split(separator: ",").map { $0.stripped + "\n" }.joined().utf8)
        do throws(Failure) { _ = try PasswordFile(file) } catch {
            throw ProxyTranslation.refusal("basicauth.users of the middleware \(options.middleware): \(error.message)")
        }
        users = file
        if try options.isOn("removeheader") { try set(["authorization": ""], in: .requestHeaders) }
    }

    private mutating func readHeaders(_ options: inout Options) throws(Failure) {
        try set(options.takeAll(below: "customrequestheaders"), in: .requestHeaders)
        try set(options.takeAll(below: "customresponseheaders"), in: .headers)
        var security: [String: String] = [:]
        for (option, (name, value)) in Self.fixedHeaders.sorted(by: { $0.key < $1.key }) where try options.isOn(option)
        {
            security[name] = value
        }
        for (option, name) in Self.valueHeaders {
            if let value = options.take(option), !value.isEmpty { security[name] = value }
        }
        let subdomains = try options.isOn("stsincludesubdomains") ? "; includeSubDomains" : ""
        let preload = try options.isOn("stspreload") ? "; preload" : ""
        guard let seconds = UInt64(options.take("stsseconds") ?? "0") else {
            throw options.refusal("headers.stsseconds")
        }
        if seconds > 0 { security["strict-transport-security"] = "max-age=\(seconds)" + subdomains + preload }
        // The front door redirects to HTTPS, and sends the header by plain HTTP too.
        _ = (options.take("sslredirect"), options.take("forcestsheader"))
        try set(security, in: .headers)
    }

    private mutating func set(_ values: [String: String], in key: HTTPRoute.Key) throws(Failure) {
        for (name, value) in values.sorted(by: { $0.key < $1.key }) {
            guard let former = headers[key, default: [:]].updateValue(value, forKey: name), former != value else {
                continue
            }
            throw ProxyTranslation.refusal("its middlewares give the header \(name) two values")
        }
    }

    /// The labels of one middleware. Any that stays unread is refused.
    private struct Options {
        let middleware: String
        let kind: String
        var unread: [String: String]

        func refusal(_ what: String) -> Failure {
            ProxyTranslation.refusal("\(what) of the middleware \(middleware) is not understood")
        }

        mutating func take(_ option: String) -> String? {
            unread.removeValue(forKey: "\(kind).\(option)").map { String($0.stripped) }
        }

        mutating func isOn(_ option: String) throws(Failure) -> Bool {
            guard let isOn = Scalars.bool(take(option) ?? "false") else { throw refusal("\(kind).\(option)") }
            return isOn
        }

        mutating func takeAll(below option: String) -> [String: String] {
            let prefix = "\(kind).\(option)."
            var values: [String: String] = [:]
            for name in unread.keys.filter({ $0.hasPrefix(prefix) }).map({ String($0.dropFirst(prefix.count)) }) {
                values[name] = take("\(option).\(name)")
            }
            return values
        }
    }
}
