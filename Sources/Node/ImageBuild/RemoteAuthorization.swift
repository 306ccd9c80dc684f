import FoundationEssentials

/// Build secrets that authenticate downloads, under BuildKit's names.
extension BuildCredentials {
    /// The `Authorization` header for a URL: the full value from `HTTP_AUTH_HEADER_HOST`, or a bearer token from
    /// `HTTP_AUTH_TOKEN_HOST`.
    func authorization(forDownload address: String) async throws -> String? {
        for host in RemoteAddress.hosts(of: address) {
            if let header = try await text("HTTP_AUTH_HEADER_" + host) { return header }
            if let token = try await text("HTTP_AUTH_TOKEN_" + host) { return "Bearer " + token }
        }
        return nil
    }

    /// The `Authorization` header for a repository, from `GIT_AUTH_TOKEN` or `GIT_AUTH_HEADER`. The suffix `.HOST`
    /// restricts either to one host. The header may be just a scheme, `basic` or `bearer`, and is then combined with
    /// the token.
    func authorization(forRepository address: String) async throws -> String? {
        // A secret without a host suffix is sent only over HTTPS.
        let general = address.hasPrefix("https://") ? [""] : []
        for place in RemoteAddress.hosts(of: address).map({ "." + $0 }) + general {
            let header = try await text("GIT_AUTH_HEADER" + place)
            if let header, header.contains(" ") { return header }
            var token = try await text("GIT_AUTH_TOKEN" + place)
            if token == nil, header != nil, !general.isEmpty { token = try await text("GIT_AUTH_TOKEN") }
            guard let token else { continue }
            if header?.lowercased() == "bearer" { return "Bearer " + token }
            let account = header != nil && token.contains(":") ? token : "x-access-token:" + token
            return "Basic " + Data(account.utf8).base64EncodedString()
        }
        return nil
    }

    /// Returns only the first line of a secret, because files often end with a newline.
    private func text(_ id: String) async throws -> String? {
        guard let bytes = try await secret(id) else { return nil }
        let line = String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isNewline).first
        return line.map { $0.trimmingCharacters(while: \.isWhitespace) }.flatMap { $0.isEmpty ? nil : $0 }
    }
}

extension StringProtocol {
    fileprivate func trimmingCharacters(while isLeftOut: (Character) -> Bool) -> String {
        String(drop(while: isLeftOut).reversed().drop(while: isLeftOut).reversed())
    }
}

enum RemoteAddress {
    /// Returns `HOST:PORT` and `HOST`, or only `HOST` if the URL has no port.
    static func hosts(of address: String) -> [String] {
        guard let start = address.firstRange(of: "://")?.upperBound else { return [] }
        let authority = address[start...].prefix { !"/?#".contains($0) }.split(separator: "@").last ?? ""
        guard !authority.isEmpty else { return [] }
        let port = authority.lastIndex(of: ":").map { authority[$0...] } ?? ""
        guard !port.isEmpty, port.dropFirst().allSatisfy(\.isNumber) else { return [String(authority)] }
        return [String(authority), String(authority.dropLast(port.count))]
    }
}
