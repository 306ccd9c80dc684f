import ClusterModel
import Crypto
import Primitives

/// The lines for a route's `compress`, `sticky` and `redirects`. A route without them gets none.
extension ProxyConfiguration {
    // MARK: Compression

    /// HAProxy compares the beginning of a type, so `text/` would include event streams.
    private static let compressedTypes = """
        text/html text/css text/plain text/javascript text/xml text/csv text/markdown image/svg+xml font/ttf font/otf \
        application/javascript application/x-javascript application/json application/ld+json application/geo+json \
        application/manifest+json application/vnd.api+json application/graphql-response+json application/xml \
        application/xhtml+xml application/rss+xml application/atom+xml application/wasm
        """
    /// The first version that is taken to pass on each piece of a compressed response completely.
    private static let flushingVersion = "3.0"

    /// Earlier versions hold back a piece's last bytes until the next one, which would delay each line of a stream. They
    /// decide about compression before any `http-response` rule.
    private static let streamScript = """
        core.register_action("spare_stream", { "tcp-res" }, function(txn)
          if txn.res:input() == 0 then return txn.res:may_recv() and txn.req:may_recv() and act.YIELD or act.CONTINUE end
          if txn.f:res_fhdr("content-length") or txn.f:internal_htx_has_eom() ~= 0 then return act.CONTINUE end
          local kind = txn.sf:res_fhdr("content-type"):lower()
          local may_have_lines = kind:find("^text/plain") or kind:find("^application/json")
          if txn.sf:res_fhdr("x-accel-buffering") == "no" and not kind:find("^text/event%-stream")
            or may_have_lines and txn.f:res_body_len() < \(ProxyLimits.streamPieceBytes) then
            txn.http:res_add_header("cache-control", "no-transform")
          end
          return act.CONTINUE
        end)
        """

    mutating func loadStreamScript() {
        if plan.routes.contains(where: \.settings.compresses) { load("streams.lua", Self.streamScript) }
    }

    mutating func addCompression(of route: ProxyPlan.Route) {
        guard route.settings.compresses else { return }
        add("filter compression\ncompression algo gzip\ncompression type \(Self.compressedTypes)")
        add(
            """
            http-request set-var(txn.encodes) bool(true) if { req.fhdr(accept-encoding) -m found }
            tcp-response content lua.spare_stream if { var(txn.encodes) -m found }
            """, before: Self.flushingVersion)
    }

    /// HAProxy weakens the ETag of a response that it compresses, and a weak one fails every `If-Match`. A suffix tells
    /// those from the task's own weak ones, so that the task gets back the tag that it has sent.
    mutating func addEntityTagRules(of route: ProxyPlan.Route) {
        guard route.settings.compresses else { return }
        let suffix = "-swarm-gzip"
        add(#"http-response replace-header etag '^"(.*)"$' 'W/"\1\#(suffix)"' if { res.comp }"#)
        // `If` is WebDAV's. `If-Range` keeps the suffix, because the task's ranges are not those of the compressed body.
        for header in ["if-match", "if-none-match", "if"] {
            add(#"http-request replace-value \#(header) '^(.*?)(?:W/)?("[^"]*)\#(suffix)(".*)' '\1\2\3'"#)
        }
    }

    // MARK: Cookies

    /// The cookie's value is a hash of the service's name and the task's address and port, so all entry nodes agree.
    /// `preserve` keeps the cookie of a request that was held, which passes its backend twice.
    mutating func addCookie(of route: ProxyPlan.Route) {
        guard let cookie = route.settings.sticky else { return }
        let attributes: String = cookie.attributes.map { " attr " + $0 }.joined()
        add("cookie \(route.cookieName) insert indirect nocache preserve dynamic\(attributes)")
        add("dynamic-cookie-key \(route.service)")
        guard route.canary != nil else { return }
        let rest: String = (["", "path=/"] + cookie.attributes).joined(separator: "; ")
        add(
            "http-response add-header set-cookie \(route.lotName)=%[var(txn.lot)]\(literal(rest)) "
                + "if { var(txn.lot) -m found }")
    }

    /// The conditions, of which one must hold, under which a request is part of a canary's share. A sticky client
    /// draws its lot once, and keeps it in a second cookie.
    static func shareConditions(of route: ProxyPlan.Route, _ rule: CanaryRule) -> [String] {
        guard route.settings.sticky != nil else { return ["{ rand(100) lt \(rule.percent) }"] }
        return [
            "{ req.cook_val(\(route.lotName)) lt \(rule.percent) }",
            "!{ req.cook(\(route.lotName)) -m found } { rand(100),set-var(txn.lot) -m int lt \(rule.percent) }",
        ]
    }

    // MARK: Redirects

    mutating func addRedirects(of route: ProxyPlan.Route) {
        if route.settings.redirects.isEmpty { return }
        for redirect in route.settings.redirects {
            let action = "http-request redirect location \(location(of: redirect)) code"
            let matches = "{ path -m \(redirect.isPrefix ? "beg" : "str") \(word(redirect.source)) }"
            let mark = "{ int(1),set-var(txn.redirected) -m found }"
            // After 301 or 302, clients would repeat a POST as a GET.
            if redirect.status < 307 {
                add("\(action) \(redirect.status == 301 ? 308 : 307) if !{ method GET HEAD } \(matches) \(mark)")
            }
            add("\(action) \(redirect.status) if \(matches) \(mark)")
        }
        addHeaders(route.settings.responseHeaders, by: "http-after-response", if: "{ var(txn.redirected) -m found }")
    }

    /// The request's query is kept, unless the target has one or a fragment.
    private func location(of redirect: PathRedirect) -> String {
        let sample = redirect.target.contains { $0 == "?" || $0 == "#" } ? "path" : "pathq"
        // Browsers would read `/` and a rest of `/host` as another host.
        let slashes = redirect.target == "/" ? #"[/\x5c\s]*"# : ""
        let omitted = redirect.keepsRest ? ".{\(redirect.source.utf8.count)}\(slashes)" : "[^?]*"
        return literal(redirect.target) + "'%[\(sample),regsub(\"^\(omitted)\",)]'"
    }
}

extension ProxyPlan.Route {
    /// Services and ports that share a host need different names.
    fileprivate var cookieName: String {
        let digest = Array(SHA256.hash(data: Array("\(service):\(settings.port)".utf8)))
        return settings.sticky?.name ?? "swarm-" + Hexadecimal.text(of: digest.prefix(4))
    }

    fileprivate var lotName: String { cookieName + "-lot" }
}
