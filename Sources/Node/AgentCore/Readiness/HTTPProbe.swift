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

    /// - Parameter answer: the start of the response, including the whole status line.
    /// - Returns: nil if the task is ready, otherwise the reason.
    public func fault(in answer: [UInt8]) -> String? {
        let place = "GET \(path) at port \(port)"
        if answer.isEmpty { return "\(place): closed without an answer" }
        guard let status = Self.status(in: answer) else { return "\(place): the answer is not HTTP" }
        return statuses.contains { $0.contains(status.code) } ? nil : "\(place): \(status.text)"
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
