package import ClusterModel
package import DockerSchema
package import Primitives

// No error here quotes a setting, because a user may have put the URL in its place.
extension NotificationReceiver {
    package init(_ settings: Docker.ReceiverSettings) throws(Failure) {
        self.init()
        name = settings.Name ?? ""
        try Self.check(name: name)
        let address = try ReceiverAddress(settings.URL ?? "")
        (target.url, target.authorization) = (address.url, address.authorization)
        if address.usualFormat == .mail {
            try setMail(settings)
            return
        }
        if let token = settings.Token {
            try demand(address.authorization.isEmpty, "the URL has an account: leave out either that or the token")
            try demand(token.isOneWord, "the token must be \(String.oneWordRule)")
            target.authorization = "Bearer \(token)"
        }
        if let text = settings.Ping {
            try demand(settings.Format == nil, "a ping has no content: leave out --format")
            (target.format, target.pingInterval) = (.ping, Duration(goNotation: text) ?? .zero)
            try demand(
                NotificationLimits.pingIntervals.contains(target.pingInterval),
                "--ping needs an interval from 10s to 24h, such as 5m")
        } else if let text = settings.Format {
            target.format = NotificationFormat.allCases.first { $0.name == text } ?? .ping
            try demand(
                !isPinged && target.format != .mail,
                "--format must be json, slack, discord, ntfy or telegram; for mail, the URL begins with smtp://")
        } else {
            target.format = address.usualFormat
        }
        try demand(
            target.format != .ntfy || !address.path.isEmpty, "ntfy needs a topic in the URL, as in https://HOST/TOPIC")
        if target.format == .telegram { _ = try TelegramChat(url: target.url) }
    }

    private mutating func setMail(_ settings: Docker.ReceiverSettings) throws(Failure) {
        try demand(
            settings.Ping == nil && (settings.Format ?? "mail") == "mail",
            "a mail server takes neither --ping nor --format")
        target.format = .mail
        let user = try MailEnvelope(target).account ?? ""
        let lacksPassword = user.last == ":" && user.count { $0 == ":" } == 1
        try demand(settings.Token != nil || !lacksPassword, "the URL's user needs a password: add --token-stdin")
        if let password = settings.Token {
            try demand(
                lacksPassword, "with a password from --token-stdin, the URL names only the user: smtp://USER@HOST")
            try demand(
                (1...NotificationLimits.addressBytes).contains(password.utf8.count),
                "the password must have 1 to \(NotificationLimits.addressBytes) bytes")
            target.authorization = "Basic " + DockerJSON.base64(Array((user + password).utf8))
        }
        _ = try MailEnvelope(target)
    }

    static func check(name: String) throws(Failure) {
        let isPlain = name.utf8.allSatisfy { $0.isLetterOrDigit || "-_.".utf8.contains($0) }
        try demand(
            isPlain && name.utf8.first?.isLetterOrDigit == true && name.utf8.count <= NotificationLimits.nameBytes,
            "a receiver's name begins with a letter or digit, and has up to \(NotificationLimits.nameBytes) letters, "
                + "digits, dots, dashes and underscores")
    }
}

extension NotificationFormat {
    static func usual(for url: String) -> NotificationFormat { (try? ReceiverAddress(url))?.usualFormat ?? .json }

    /// Discord may block clients that do not name a URL and a version in this form. The project has no site to name.
    var userAgent: String {
        self == .discord ? "DiscordBot (https://swarm.invalid, \(EngineVersion.current))" : "swarm"
    }

    var name: String {
        switch self {
        case .json: "json"
        case .slack: "slack"
        case .discord: "discord"
        case .ntfy: "ntfy"
        case .ping: "ping"
        case .mail: "mail"
        case .telegram: "telegram"
        }
    }
}

private struct ReceiverAddress {
    /// Without the account and the fragment.
    let url: String
    let authorization: String
    let host: String
    let path: [Substring]

    init(_ text: String) throws(Failure) {
        guard
            let scheme = ["http://", "https://", "smtp://", "smtps://"].first(where: { text.lowercased().hasPrefix($0) }
            )
        else {
            throw Failure(.invalidArgument, "the URL must begin with https://, http://, smtp:// or smtps://")
        }
        try demand(text.isOneWord, "the URL must be \(String.oneWordRule): percent-encode other characters")
        let rest = text.dropFirst(scheme.count).prefix { $0 != "#" }
        let authority = rest.prefix { $0 != "/" && $0 != "?" }
        var (server, header) = (authority, "")
        if let mark = authority.lastIndex(of: "@") {
            server = authority[mark...].dropFirst()
            guard let account = PercentCoding.decode(authority[..<mark], plusIsSpace: false) else {
                throw Failure(.invalidArgument, "the URL's account has an invalid escape: write % as %25")
            }
            header = "Basic " + DockerJSON.base64(Array((account.contains(":") ? account : account + ":").utf8))
        }
        host = try Self.host(of: server)
        (url, authorization) = (scheme + String(rest[server.startIndex...]), header)
        path = rest[authority.endIndex...].prefix { $0 != "?" }.split(separator: "/")
    }

    private static func host(of server: Substring) throws(Failure) -> String {
        var host = server
        if server.last != "]", let colon = server.lastIndex(of: ":") {
            let port = server[colon...].dropFirst()
            try demand(port.first != "+" && (UInt16(port) ?? 0) > 0, "the URL's port must be a number from 1 to 65535")
            host = server[..<colon]
        }
        let isIPv6 = host.first == "[" && host.last == "]"
        let (name, signs) = isIPv6 ? (host.dropFirst().dropLast(), ":.") : (host, "-_.")
        try demand(
            !name.isEmpty && name.utf8.allSatisfy { $0.isLetterOrDigit || signs.utf8.contains($0) },
            "the URL has no valid host name")
        return name.lowercased()
    }

    var usualFormat: NotificationFormat {
        if url.hasPrefix("smtp") { return .mail }
        return switch host.split(separator: ".").suffix(2).joined(separator: ".") {
        case "telegram.org" where (try? TelegramChat(url: url)) != nil: .telegram
        case "slack.com", "slack-gov.com": .slack
        case "discord.com", "discordapp.com": .discord
        default: host.split(whereSeparator: { "-_.".contains($0) }).contains("ntfy") ? .ntfy : .json
        }
    }
}

/// The parameters in a URL's query, of which only these are allowed, each once. A `+` is no space, as in an address.
func parameters(of url: String, among names: [String]) throws(Failure) -> [String: String] {
    var found: [String: String] = [:]
    for pair in url.drop(while: { $0 != "?" }).dropFirst().split(separator: "&") {
        let name = String(pair.prefix { $0 != "=" })
        let value = PercentCoding.decode(pair.dropFirst(name.count + 1), plusIsSpace: false)
        try demand(
            names.contains(name) && found[name] == nil && value != nil,
            "the URL takes each of these parameters once, and no others: \(names.joined(separator: ", "))")
        found[name] = value
    }
    return found
}

func demand(_ isMet: Bool, _ rule: String) throws(Failure) {
    if !isMet { throw Failure(.invalidArgument, rule) }
}

extension String {
    fileprivate static let oneWordRule = "1 to \(NotificationLimits.addressBytes) ASCII characters without spaces"

    fileprivate var isOneWord: Bool {
        (1...NotificationLimits.addressBytes).contains(utf8.count) && utf8.allSatisfy { (0x21...0x7e).contains($0) }
    }
}
