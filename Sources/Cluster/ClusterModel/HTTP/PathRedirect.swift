import Primitives

/// A path that the front door answers with a redirect, written as `/old /new` or `/blog/* https://blog.example/* 302`.
public struct PathRedirect: Hashable, Sendable {
    /// The path as clients spell it, without the `*`.
    public var source: String
    public var isPrefix: Bool
    /// A path or a URL, without the `*`.
    public var target: String
    /// Whether the part of the path after ``source`` is appended to the target.
    public var keepsRest: Bool
    public var status: Int

    /// Reads one redirect or a ``TextList`` of them, and puts the most specific first.
    static func all(in text: String, of route: HTTPRoute) throws(Failure) -> [PathRedirect] {
        let lines: [String] = TextList.read(text) ?? [text]
        guard lines.count <= ModelLimits.redirectsPerRoute else {
            throw refusal("\(lines.count) redirects are more than the limit of \(ModelLimits.redirectsPerRoute)")
        }
        var all: [PathRedirect] = []
        for line in lines {
            let new = try PathRedirect(line)
            guard (new.source + "/").hasPrefix(route.path + "/") || new.matches(route.path) else {
                throw refusal("\(new.source) is outside of the route's path: begin it with \(route.path)")
            }
            if all.contains(where: { $0.source == new.source && $0.isPrefix == new.isPrefix }) {
                throw refusal("\(new.source) has two redirects")
            }
            all.append(new)
        }
        all.sort { $0.source == $1.source ? !$0.isPrefix && $1.isPrefix : $0.source > $1.source }
        for first in all {
            var next: PathRedirect? = first
            for _ in all { next = next?.successor(among: all, of: route) }
            if next != nil {
                throw refusal(
                    "the redirect of \(first.source) never ends: its target matches a redirect too; name the paths more exactly"
                )
            }
        }
        return all
    }

    private init(_ line: String) throws(Failure) {
        let words: [String] = line.split(separator: " ").map(String.init)
        let malformed = Self.refusal(
            "\(line.debugDescription) is not a redirect such as \"/old /new\" or \"/blog/* https://blog.example/* 302\", "
                + "of at most \(ModelLimits.redirectBytes) ASCII characters, with the status 301, 302, 307 or 308")
        guard (2...3).contains(words.count), line.utf8.count <= ModelLimits.redirectBytes,
            line.utf8.allSatisfy({ $0 >= 0x20 && $0 < 0x7f }), let status = Int(words.count == 3 ? words[2] : "301"),
            [301, 302, 307, 308].contains(status)
        else { throw malformed }
        let (isPrefix, keepsRest) = (words[0].hasSuffix("*"), words[1].hasSuffix("*"))
        let source = String(words[0].dropLast(isPrefix ? 1 : 0))
        let target = String(words[1].dropLast(keepsRest ? 1 : 0))
        guard source.hasPrefix("/"), !source.contains(where: { "*?#".contains($0) }), !target.contains("*"),
            let parts = Self.parts(of: target)
        else { throw malformed }
        // A rest directly after the host would let a client choose the host.
        if keepsRest, !isPrefix || parts.path.isEmpty { throw malformed }
        self.source = source
        self.isPrefix = isPrefix
        self.target = target
        self.keepsRest = keepsRest
        self.status = status
    }

    private static func parts(of target: String) -> (host: String?, path: String)? {
        let address = String(target.prefix { $0 != "?" && $0 != "#" })
        if address.hasPrefix("//") { return nil }
        if address.hasPrefix("/") { return (nil, address) }
        guard let scheme = ["https://", "http://"].first(where: { address.hasPrefix($0) }) else { return nil }
        let host = String(address.dropFirst(scheme.count).prefix { $0 != "/" })
        if host.isEmpty { return nil }
        return (host.lowercased(), String(address.dropFirst(scheme.count + host.count)))
    }

    private func matches(_ path: String) -> Bool { isPrefix ? path.hasPrefix(source) : path == source }

    /// The redirect that a client meets at the target.
    private func successor(among all: [PathRedirect], of route: HTTPRoute) -> PathRedirect? {
        guard let parts = Self.parts(of: target), (parts.path + "/").hasPrefix(route.path + "/") else { return nil }
        if let host = parts.host, !route.hosts.contains(where: { $0.description == host }) { return nil }
        return all.first { $0.matches(parts.path.isEmpty ? "/" : parts.path) }
    }

    private static func refusal(_ text: String) -> Failure { Failure(.invalidArgument, text) }
}
