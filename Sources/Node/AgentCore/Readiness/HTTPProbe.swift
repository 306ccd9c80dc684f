public import ClusterModel

/// Builds the request of an HTTP readiness probe and evaluates the response.
extension Readiness.HTTP {
    public var request: [UInt8] {
        var all = ["Accept": "*/*", "Connection": "close", "Host": "localhost", "User-Agent": "swarm-readiness"]
        for (name, value) in headers {
            // Header names are case-insensitive: replace a header that differs only in case.
            for usual in all.keys where usual.lowercased() == name.lowercased() { all[usual] = nil }
            all[name] = value
        }
        let lines = all.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value)\r\n" }
        return Array("GET \(path) HTTP/1.1\r\n\(lines.joined())\r\n".utf8)
    }

    /// The probe with a visitor's headers, without which frameworks refuse or redirect it before they run any view.
    public func visiting(_ host: String) -> Self {
        var probe = self
        for (name, value) in ["Host": host, "X-Forwarded-Proto": "https"] {
            if !headers.keys.contains(where: { $0.lowercased() == name.lowercased() }) { probe.headers[name] = value }
        }
        return probe
    }

    /// - Parameter answer: the start of the response, including the whole status line.
    /// - Returns: nil if the task is ready, otherwise the reason.
    public func fault(in answer: [UInt8]) -> String? {
        let place = "GET \(path) at port \(port)"
        if answer.isEmpty { return "\(place): closed without an answer" }
        guard let status = Self.status(in: answer) else { return "\(place): the answer is not HTTP" }
        return statuses.contains { $0.contains(status.code) } ? nil : "\(place): \(status.text)"
    }

    /// Whether the start of a response is enough for ``refusal(in:)``.
    public static func isEnough(_ answer: [UInt8]) -> Bool {
        status(in: answer).map { $0.code / 100 } != 3 || fields(in: answer) != nil
    }

    /// How the response turns away a visitor who came by HTTPS; nil if it does not.
    public func refusal(in answer: [UInt8]) -> TaskFindings? {
        guard let code = Self.status(in: answer)?.code else { return nil }
        if FirstAnswer.refusingStatuses.contains(code) { return .refusedHost }
        // With a cookie, the next request is another one.
        guard code / 100 == 3, let fields = Self.fields(in: answer), fields["set-cookie"] == nil,
            let location = fields["location"], let host = headers["Host"]
        else { return nil }
        let origins = ["https://\(host)", "https://\(host):443", "http://\(host)", "//\(host)", ""]
        return origins.contains { location == $0 + path || location == $0 && path == "/" } ? .redirectLoop : nil
    }

    /// The first word of each header, by its name in lower case; nil if the head is incomplete.
    private static func fields(in answer: [UInt8]) -> [String: String]? {
        var fields: [String: String] = [:]
        for bytes in answer.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).dropLast() {
            let line = String(decoding: bytes, as: UTF8.self)
            if line.allSatisfy(\.isWhitespace) { return fields }
            let name = line.prefix { $0 != ":" }
            let words = line.dropFirst(name.count + 1).split(whereSeparator: \.isWhitespace)
            fields[name.lowercased()] = words.first.map { String($0) }
        }
        return nil
    }

    /// The status of a response; nil if it is not HTTP.
    public static func status(in answer: [UInt8]) -> (code: UInt16, text: Substring)? {
        let line = answer.prefix { $0 != UInt8(ascii: "\n") && $0 != UInt8(ascii: "\r") }
        let words = String(decoding: line, as: UTF8.self).split(separator: " ", maxSplits: 1)
        guard words.count == 2, words[0].hasPrefix("HTTP/1."), let status = UInt16(words[1].prefix(3)) else {
            return nil
        }
        return (status, words[1])
    }
}
