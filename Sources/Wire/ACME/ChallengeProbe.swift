import AsyncHTTPClient
public import ClusterModel
import FoundationEssentials
import NIOCore
import NIOHTTP1
import NIOSSL
import Primitives

/// Finds out whether a name leads to this cluster, by fetching an HTTP-01 challenge as the authority would.
public enum ChallengeProbe {
    /// Cloudflare's status in its mode "Full (strict)".
    private static let invalidOriginCertificate: UInt = 526

    /// - Parameter port: the front door's port for HTTP. The authority asks only at port 80.
    /// - Returns: what is wrong, for users; nil if the name leads here. It never quotes the answer, which may be anybody's.
    public static func fault(of host: HostName, thumbprint: String, port: UInt16) async -> String? {
        let token = (0..<32).map { _ in UInt8.random(in: .min ... .max) }.base64URL
        var tls = TLSConfiguration.makeClientConfiguration()
        // The authority does not verify the target of a redirect either: it has no certificate yet.
        tls.certificateVerification = .none
        let advice =
            port == FrontDoor.ports[0]
            ? "point its DNS records at the nodes and open port 80"
            : "let its port 80 pass /.well-known/acme-challenge/ on to port \(port) of a node, or set a --dns-provider"
        do {
            let (status, body) = try await HTTPClient.using(tls: tls, proxy: nil) { http in
                try await limited(to: ACMELimits.check) {
                    try await fetch("/.well-known/acme-challenge/" + token, from: host, http)
                }
            }
            if status == 200, body.stripped == "\(token).\(thumbprint)" {
                return nil
            }
            if status == invalidOriginCertificate {
                return
                    "\(host) leads to a CDN that wants a valid certificate before it passes the challenge on (HTTP status "
                    + "\(status)): in Cloudflare, turn off Always Use HTTPS, or choose the mode Full until it is there"
            }
            return "\(host) leads to a server that does not answer this cluster's challenge (HTTP status \(status)): "
                + advice
        } catch {
            let problem = ConnectionProblem(error)
            if problem == .unresolved { return "\(host) does not resolve: add an A record with a node's address" }
            return "\(host) does not answer at port 80 (\(problem)): \(advice), or use "
                + "\(Remedy.skipDoorCheck) if only the managers cannot reach that address"
        }
    }

    /// Whether to follow a redirect: only to the same path, at the standard port of HTTP or HTTPS.
    static func follows(_ location: String, path: String) -> Bool {
        guard let url = URLComponents(string: location) else { return false }
        return ["http", "https"].contains(url.scheme) && [nil, 80, 443].contains(url.port) && url.user == nil
            && url.percentEncodedPath == path && url.query == nil
    }

    private static func fetch(_ path: String, from host: HostName, _ http: HTTPClient) async throws -> (UInt, String) {
        var (url, redirects) = ("http://\(host)\(path)", ACMELimits.checkRedirects)
        while true {
            var request = HTTPClientRequest(url: url)
            request.headers.add(name: "User-Agent", value: "swarm")
            let response = try await http.execute(request, deadline: .distantFuture)
            let body = try? await response.body.collect(upTo: ACMELimits.checkBytes)
            guard (300..<400).contains(response.status.code), redirects > 0,
                let location = response.headers.first(name: "Location"), follows(location, path: path)
            else { return (response.status.code, body.map { String(buffer: $0) } ?? "") }
            (url, redirects) = (location, redirects - 1)
        }
    }
}
