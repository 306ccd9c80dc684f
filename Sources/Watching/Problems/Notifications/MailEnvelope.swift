import ClusterModel
import DockerSchema
import Primitives

/// The server, the account and the addresses of a receiver's mails, from `smtp://HOST:PORT?from=ADDRESS&to=ADDRESS,…`.
public struct MailEnvelope: Hashable, Sendable {
    /// `smtp://HOST:PORT` or `smtps://HOST:PORT`.
    public let server: String
    /// `USER:PASSWORD`, without control characters.
    public let account: String?
    public let requiresTLS: Bool
    public let sender: String
    public let recipients: [String]

    init(_ target: NotificationTarget) throws(Failure) {
        let given = try parameters(of: target.url, among: ["from", "to", "tls"])
        let parts = target.url.prefix { $0 != "?" }.split(separator: "/")
        try demand(parts.count == 2, "the URL of a mail server has no path: smtp://HOST?from=ADDRESS&to=ADDRESS")
        let (isWrapped, hasPort) = (parts[0] == "smtps:", parts[1].last != "]" && parts[1].contains(":"))
        requiresTLS = given["tls"] == nil
        // The ports for submission (RFC 8314), and that of a relay.
        server = "\(parts[0])//\(parts[1])" + (hasPort ? "" : isWrapped ? ":465" : requiresTLS ? ":587" : ":25")
        let login = DockerJSON.bytes(base64: String(target.authorization.dropFirst("Basic ".count))) ?? []
        account = login.isEmpty ? nil : String(decoding: login, as: UTF8.self)
        sender = given["from"] ?? ""
        recipients = (given["to"] ?? "").split(separator: ",").map { String($0) }
        try demand(
            login.allSatisfy { $0 >= 0x20 && $0 != 0x7f }, "the user and the password cannot have control characters")
        try demand(
            requiresTLS || given["tls"] == "none" && !isWrapped && login.isEmpty,
            "tls can only be none, for smtp:// without a password")
        try demand(
            (1...NotificationLimits.mailRecipients).contains(recipients.count)
                && ([sender] + recipients).allSatisfy(Self.isMailbox),
            "the URL must end like ?from=swarm@example.com&to=ann@example.com,bob@example.com, with up to "
                + "\(NotificationLimits.mailRecipients) recipients in ASCII, without names")
    }

    /// Reads the output of `curl --verbose`, which also has the password: only the server's last refusal, or else
    /// curl's error, is returned.
    public func refusal(in trace: String, reply: Int) -> (answer: String, recipient: String?) {
        let lines = trace.split(whereSeparator: \.isNewline)
        guard reply >= 400, let end = lines.lastIndex(where: { $0.hasPrefix("< \(reply)") }) else {
            return (String(lines.last { $0.hasPrefix("curl: ") } ?? ""), nil)
        }
        let start = lines[..<end].lastIndex { $0.hasPrefix("> ") } ?? 0
        let answer = lines[start...end].filter { $0.hasPrefix("< \(reply)") }.map { $0.dropFirst(2) }
        return (answer.joined(separator: " "), recipients.first { lines[start] == "> RCPT TO:<\($0)>" })
    }

    /// RFC 5321's `Dot-string "@" Domain`, which needs no quoting in a command or a header.
    private static func isMailbox(_ text: String) -> Bool {
        let parts = text.split(separator: "@", omittingEmptySubsequences: false)
        guard parts.count == 2, text.utf8.count <= NotificationLimits.mailboxBytes else { return false }
        return (try? HostName(parts[1]))?.isWildcard == false
            && parts[0].split(separator: ".", omittingEmptySubsequences: false).allSatisfy { atom in
                !atom.isEmpty && atom.utf8.allSatisfy { $0.isLetterOrDigit || "!#$%&'*+-/=?^_`{|}~".utf8.contains($0) }
            }
    }

    /// A message of RFC 5322 in ASCII, without the headers that need a clock or a random number.
    func message(subject: String, text: String) -> [UInt8] {
        let head = [
            "From: \(sender)", "To: \(recipients.joined(separator: ",\r\n "))", "Subject: \(Self.header(subject))",
            // RFC 3834: no notice of absence is to answer it.
            "Auto-Submitted: auto-generated", "MIME-Version: 1.0", "Content-Type: text/plain; charset=utf-8",
            "Content-Transfer-Encoding: quoted-printable", "",
        ]
        let lines = text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        return Array((head + lines.map { Self.quotedPrintable(Array($0)) }).map { $0 + "\r\n" }.joined().utf8)
    }

    /// Encodes by RFC 2047, in words of whole characters, unless the text is ASCII that cannot be taken for such a word.
    private static func header(_ text: String) -> String {
        if text.utf8.allSatisfy({ (0x20..<0x7f).contains($0) && $0 != UInt8(ascii: "=") }) { return text }
        var words: [[UInt8]] = [[]]
        for scalar in text.unicodeScalars {
            if words[words.count - 1].count + UTF8.width(scalar) > NotificationLimits.encodedWordBytes {
                words.append([])
            }
            words[words.count - 1] += String(scalar).utf8
        }
        return words.map { "=?UTF-8?B?\(DockerJSON.base64($0))?=" }.joined(separator: "\r\n ")
    }

    /// Encodes one line by RFC 2045 section 6.7.
    private static func quotedPrintable(_ line: [UInt8]) -> String {
        var (text, column) = ("", 0)
        for (index, byte) in line.enumerated() {
            let isPlain =
                byte == 0x20 ? index < line.count - 1 : (0x21..<0x7f).contains(byte) && byte != UInt8(ascii: "=")
            let piece = isPlain ? String(Unicode.Scalar(byte)) : "=" + Hexadecimal.text(of: [byte]).uppercased()
            if column + piece.utf8.count > NotificationLimits.quotedLineBytes {
                text += "=\r\n"
                column = 0
            }
            text += piece
            column += piece.utf8.count
        }
        return text
    }
}
