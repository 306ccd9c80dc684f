import ClusterModel
import Testing

@testable import Compose

struct RouteOptionTests {
    private static let patterns: [(String, String, [String]?)] = [
        (#"^https?://www\.(.+)"#, "https://${1}", ["/* https://a.test/* 301"]),
        (#"^https://b\.test/(.*)"#, "https://c.test/$1", []),
        ("^http://(.*)", "https://$1", []),
        ("^https://([^/]+)/?$", "https://${1}/admin/", ["/ /admin/ 301"]),
        ("https://(.*)/(?:card|cal)dav", "https://${1}/dav", ["/carddav* /dav* 301", "/caldav* /dav* 301"]),
        (#"^https://www.a.test/post/(\d+)"#, "/p/$1", nil),
        ("^https://(.*)*/a", "/b", nil),
    ]

    @Test func patternsOfTraefikBecomePaths() {
        for (pattern, replacement, lines) in Self.patterns {
            let redirect = TraefikRedirect(pattern: pattern, replacement: replacement, isPermanent: true)
            #expect(redirect.lines(host: "www.a.test") == lines, "\(pattern)")
        }
    }

    @Test(arguments: [
        ("redirects: {/a: /b, /b: /a}", "never ends"), ("redirects: {'/*': '/en/*'}", "never ends"),
        ("redirects: {'/a*': 'https://b.test*'}", "is not a redirect"),
        ("redirects: {/a: b.test}", "is not a redirect"),
        ("path: /api, redirects: {/a: /b}", "outside of the route's path"), ("sticky: a b", "a cookie such as"),
    ])
    func mistakesAreRefused(keys: String, reason: String) {
        #expect(fault(webFile("x-http: {host: a.test, \(keys)}")).contains(reason))
    }
}
