import Crypto
import DockerSchema
import FoundationEssentials
import Primitives
import SwarmClient

/// Replaces the `${…}` of a `template.toml`: its variables, and Dokploy's helpers such as `${password:32}`.
///
/// A generated or given value stands in the texts as a *token*, one character of a private plane, until it is
/// ``resolved(_:)``. So no step mistakes a part of a password for syntax, and each text shows whether it holds one.
final class TemplateValues {
    private static let firstToken = 0xf0000
    /// 2030-01-01, Dokploy's default.
    private static let jwtExpiry = 1_893_456_000

    var variables: [String: String] = [:]
    /// The names whose values the user has given. They take the place of a helper with the same name.
    var given: Set<String> = []
    /// The value of `${domain}` within another text.
    var domain = ""
    /// Each with the variable that first got it. A JWT is signed last, since `--set` may replace a token in its key.
    var tokens: [(text: String, name: String, jwtKey: String?)] = []
    private var spentBytes = 0
    private let now = Date().timeIntervalSince1970

    func index(of scalar: Unicode.Scalar) -> Int? {
        tokens.indices.contains(Int(scalar.value) - Self.firstToken) ? Int(scalar.value) - Self.firstToken : nil
    }

    func tokens(in text: String) -> [Int] { text.unicodeScalars.compactMap(index) }

    func token(_ text: String, for name: String, jwtKey: String? = nil) throws -> String {
        guard tokens.count < AppLimits.values, let scalar = Unicode.Scalar(Self.firstToken + tokens.count) else {
            throw CommandFailure("it generates more than \(AppLimits.values) values")
        }
        tokens.append((text, name, jwtKey))
        return text.isEmpty ? "" : String(scalar)
    }

    func resolved(_ text: String) throws -> String {
        try text.unicodeScalars.reduce(into: "") { result, scalar in
            guard let index = index(of: scalar) else { return result.unicodeScalars.append(scalar) }
            result += try spend(tokens[index].text)
            guard let key = tokens[index].jwtKey else { return }
            let secret = SymmetricKey(data: Array(try resolved(key).utf8))
            result +=
                "." + Self.base64URL(HMAC<SHA256>.authenticationCode(for: Data(tokens[index].text.utf8), using: secret))
        }
    }

    func spend(_ text: String) throws -> String {
        spentBytes += text.utf8.count
        guard spentBytes <= AppLimits.expandedBytes else {
            throw CommandFailure("its variables make its texts too long")
        }
        return text
    }

    /// Replaces each `${NAME}` for which `value` has one.
    func replacing(in text: String, _ value: (String) throws -> String?) throws -> String {
        try text.replacing(/\$\{([^}$]++)\}/.matchingSemantics(.unicodeScalar)) {
            try spend(try value(String($0.1)) ?? String($0.0))
        }
    }

    /// Helpers and variables first, then once more the variables that those have brought in.
    func expanded(_ text: String?, for owner: String) throws -> String {
        let once = try replacing(in: text ?? "") {
            try (given.contains($0) ? nil : helper($0, for: owner)) ?? variables[$0]
        }
        return try replacing(in: once) { variables[$0] }
    }

    /// Reads `[variables]`, except for those that are set already.
    func define(_ definitions: [(name: String, text: String)]) throws {
        let open = definitions.filter { variables[$0.name] == nil }
        for (name, text) in open {
            // Dokploy drops whatever follows one of these at the start of a variable.
            let isEarly = text == "${hash}" || ["${base64:", "${password:", "${hash:"].contains { text.hasPrefix($0) }
            variables[name] = try isEarly ? helper(String(text.dropFirst(2).prefix { $0 != "}" }), for: name) : text
        }
        for (name, _) in open { variables[name] = try expanded(variables[name], for: name) }
    }

    private func helper(_ call: String, for owner: String) throws -> String? {
        let kind = String(call.prefix { $0 != ":" })
        let argument = kind == call ? nil : String(call.dropFirst(kind.count + 1))
        let number = Int((argument ?? "").prefix { $0.isNumber }).flatMap {
            $0 > 0 ? min($0, AppLimits.valueBytes) : nil
        }
        let text: String
        switch (kind, argument) {
        case ("domain", nil): return domain
        case ("randomPort", nil): return "\(Int.random(in: 1024..<65535))"
        case ("timestamp", nil), ("timestampms", nil): return "\(Int(now * 1000))"
        case ("timestamps", nil): return "\(Int(now.rounded()))"
        case ("timestampms", let date?), ("timestamps", let date?):
            guard let time = [date, date + "Z", date + "T00:00:00Z"].compactMap(Timestamp.init(rfc3339:)).first else {
                throw CommandFailure("${\(call)} has no time such as 2030-01-01T00:00:00Z")
            }
            return "\(time.nanoseconds / (kind == "timestamps" ? 1_000_000_000 : 1_000_000))"
        case ("base64", _): text = DockerJSON.base64((0..<(number ?? 32)).map { _ in .random(in: 0...255) })
        case ("password", _): text = Self.random(number ?? 16)
        case ("hash", _): text = Self.random(number ?? 8, radix: 16)
        case ("uuid", nil): text = UUID().uuidString.lowercased()
        case ("username", nil): text = "user" + Self.random(6)
        // An invented address at a real provider would send a stranger the links that reset a password.
        case ("email", nil): text = "user" + Self.random(6) + "@example.com"
        case ("jwt", let digits?) where digits.count <= 3 && Int(digits) ?? 0 > 0:
            text = Self.random(2 * (number ?? 0), radix: 16)
        case ("jwt", _): return try jwt((argument ?? "").split(separator: ":", omittingEmptySubsequences: false), owner)
        default: return nil
        }
        return try token(text, for: owner)
    }

    /// - Parameter words: the key and the claims, each a variable's name or the text itself.
    private func jwt(_ words: [Substring], _ owner: String) throws -> String {
        struct Claim: Decodable { init(from decoder: any Decoder) {} }
        let texts = words.map { variables[String($0)] ?? String($0) } + [""]
        var key = texts[0].isEmpty ? Self.random(64, radix: 16) : texts[0]
        // A key with a JWT, or with the character of a later token, could lead back to this one.
        if key.unicodeScalars.contains(where: { index(of: $0).map { tokens[$0].jwtKey != nil } ?? ($0.value > 0xeffff) }
        ) {
            key = try token(try resolved(key).filter(\.isASCII), for: owner)
        }
        let written = try resolved(texts[1]).stripped
        let claims = (try? JSONDecoder().decode([String: Claim].self, from: Data(written.utf8))) ?? [:]
        let usual = [("iss", "\"dokploy\""), ("iat", "\(Int(now))"), ("exp", "\(Self.jwtExpiry)")]
        var members = usual.filter { claims[$0.0] == nil }.map { "\"\($0)\":\($1)" }
        if !claims.isEmpty { members.append(String(written.dropFirst().dropLast())) }
        let parts = [#"{"alg":"HS256","typ":"JWT"}"#, "{" + members.joined(separator: ",") + "}"]
        return try token(
            try spend(parts.map { Self.base64URL($0.utf8) }.joined(separator: ".")), for: owner, jwtKey: key)
    }

    /// Digits and small letters from the system's random source.
    static func random(_ count: Int, radix: Int = 36) -> String {
        (0..<count).map { _ in String(Int.random(in: 0..<radix), radix: radix) }.joined()
    }

    static func base64URL(_ bytes: some Sequence<UInt8>) -> String {
        DockerJSON.base64(Array(bytes)).replacing("+", with: "-").replacing("/", with: "_").replacing("=", with: "")
    }
}
