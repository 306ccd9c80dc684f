import AsyncHTTPClient
import ClusterModel
import FoundationEssentials
import NIOCore
import NIOHTTP1
import Primitives

/// Sets TXT records through Cloudflare's API, version 4.
struct Cloudflare: Sendable {
    /// A zone or a record.
    private struct Item: Decodable {
        var id: String
        var name: String
        var content: String?
    }

    private struct Listing: Decodable { var result: [Item] }

    private struct Outcome: Decodable {
        struct Problem: Decodable {
            var code: Int
            var message: String
        }

        /// The documented answer to a DELETE lacks it.
        var success: Bool?
        var errors: [Problem]?
    }

    private struct NewRecord: Encodable {
        var type = "TXT"
        var name: String
        var content: String
        var ttl = ACMELimits.recordTTLSeconds
    }

    private let address: String
    private let token: String
    private let http: HTTPClient

    init(_ provider: DNSProvider, _ http: HTTPClient) {
        address = provider.cloudflareURL
        token = provider.credentials[DNSProvider.tokenName] ?? ""
        self.http = http
    }

    /// Can be repeated, and leaves the name's other records alone.
    func change(_ name: String, text: String, adds: Bool) async throws {
        let path = "/zones/\(try await zone(of: name))/dns_records"
        // The API asks for quotation marks, and returns older records without them.
        let quoted = "\"\(text)\""
        let present = try await list("\(path)?type=TXT&name.exact=\(name)&per_page=\(ACMELimits.providerRecords)")
            .filter { $0.content == quoted || $0.content == text }
        if !adds {
            for record in present { _ = try await send(.DELETE, "\(path)/\(record.id)") }
        } else if present.isEmpty {
            _ = try await send(.POST, path, try JSONEncoder().encode(NewRecord(name: name, content: quoted)))
        }
    }

    /// The id of the innermost zone that has the name. A token gets no result, or 403, for a zone that it may not read.
    private func zone(of name: String) async throws -> String {
        var labels = name.lowercased().split(separator: ".").drop { $0.hasPrefix("_") }
        var refusal: Failure?
        while labels.count > 1 {
            let domain = labels.joined(separator: ".")
            do {
                let zones = try await list("/zones?name=\(domain)&status=active")
                if let zone = zones.first(where: { $0.name == domain }) { return zone.id }
            } catch let failure as Failure where failure.code == .permissionDenied { refusal = failure }
            labels.removeFirst()
        }
        throw refusal
            ?? Failure(
                .notFound, "the token sees no active zone for \(name) at Cloudflare: add the zone to its resources")
    }

    private func list(_ target: String) async throws -> [Item] {
        let body = try await send(.GET, target)
        guard let listing = try? JSONDecoder().decode(Listing.self, from: body) else {
            throw Failure(.unavailable, "Cloudflare's answer is not the list that its API describes")
        }
        return listing.result
    }

    private func send(_ method: HTTPMethod, _ target: String, _ body: Data? = nil) async throws -> Data {
        var request = HTTPClientRequest(url: address + target)
        request.method = method
        request.headers = [
            "Authorization": "Bearer \(token)", "Content-Type": "application/json", "User-Agent": "swarm",
        ]
        request.body = body.map { .bytes(ByteBuffer(bytes: $0)) }
        let answer: ACMEClient.Answer
        do {
            answer = try await limited(to: ACMELimits.request) { [request, http] in
                let response = try await http.execute(request, deadline: .distantFuture)
                let bytes = try await response.body.collect(upTo: ACMELimits.providerAnswerBytes)
                return ACMEClient.Answer(status: response.status.code, body: Data(bytes.readableBytesView))
            }
        } catch { throw Failure(.unavailable, "cannot reach Cloudflare's API: \(ConnectionProblem(error))") }
        let outcome = try? JSONDecoder().decode(Outcome.self, from: answer.body)
        if (200..<300).contains(answer.status), let outcome, outcome.success != false { return answer.body }
        let problem = outcome?.errors?.first.map {
            " (\($0.code) \($0.message.replacing(token, with: "***").quotable))"
        }
        let text = "Cloudflare answers \(answer.status)\(problem ?? "")"
        // A malformed token, such as a global API key, gets 400 even for a list.
        guard [401, 403].contains(answer.status) || answer.status == 400 && method == .GET else {
            throw Failure(.unavailable, text)
        }
        throw Failure(.permissionDenied, "\(text): it needs a valid API token with the permission Zone, DNS, Edit")
    }
}
