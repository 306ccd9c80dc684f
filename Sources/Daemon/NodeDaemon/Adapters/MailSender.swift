import Glibc
import LinuxSystem
import Problems

/// Sends a mail with curl. The server and the account are in a file in memory, so that no list of processes shows them.
struct MailSender {
    /// For the whole session. Mail servers delay their greeting and their refusals on purpose.
    private static let timeoutSeconds = 30

    private let envelope: MailEnvelope

    init(_ envelope: MailEnvelope) { self.envelope = envelope }

    func send(_ message: [UInt8]) async -> NotificationOutcome {
        guard let curl = ["/usr/local/bin/curl", "/usr/bin/curl"].first(where: File.exists) else {
            return .failed(reason: "mail needs curl: run `apt install curl` on every manager", retryAfter: nil)
        }
        do {
            let files = [
                SharedDescriptor(try File.inMemory(named: "message", Array(stamp.utf8) + message)),
                SharedDescriptor(try File.inMemory(named: "output", [])),
                SharedDescriptor(try File.inMemory(named: "errors", [])),
                SharedDescriptor(try File.inMemory(named: "options", Array(options.utf8))),
            ]
            defer { withExtendedLifetime(files) {} }
            // Without an environment and a .curlrc, nothing adds a proxy or turns the check of certificates off.
            let pid = try ChildProcess.spawn(
                try File.open(curl, O_RDONLY), arguments: ["curl", "--disable", "--config", "/proc/self/fd/3"],
                environment: [], descriptors: files.map { $0.descriptor.number })
            let process = try? SharedDescriptor(Signal.openProcess(pid))
            let end = try await withTaskCancellationHandler {
                try await OwnThread.run("mail") { try ChildProcess.wait(pid) }
            } onCancel: {
                if let process { try? Signal.send(Signal.terminate, to: process.descriptor) }
            }
            if end.exitCode == 0 { return .accepted }
            let reply = Int(try File.readText(files[1].descriptor.path)) ?? 0
            let (answer, recipient) = envelope.refusal(in: try File.readText(files[2].descriptor.path), reply: reply)
            let reason = Self.reason(exitCode: Int(end.exitCode), reply: reply)
            return .failed(reason: reason, retryAfter: nil, answer: Array(answer.utf8), recipient: recipient)
        } catch { return .failed(reason: "cannot run \(curl): \(error)", retryAfter: nil) }
    }

    private var options: String {
        var values = [("url", envelope.server), ("mail-from", envelope.sender)]
        values += envelope.recipients.map { ("mail-rcpt", $0) }
        if let account = envelope.account { values.append(("user", account)) }
        values += [("upload-file", "-"), ("max-time", "\(Self.timeoutSeconds)"), ("write-out", "%{response_code}")]
        let lines = values.map { name, value in
            // By scalars, because a combining mark would hide a quotation mark in its character.
            let escaped = value.unicodeScalars.map { $0 == "\"" || $0 == "\\" ? "\\" + String($0) : String($0) }
            return "\(name) = \"\(escaped.joined())\""
        }
        let flags =
            ["silent", "show-error", "verbose", "globoff"] + (envelope.requiresTLS ? ["ssl-reqd", "tlsv1.2"] : [])
        return (lines + flags).map { $0 + "\n" }.joined()
    }

    /// The headers `Date` and `Message-ID` (RFC 5322 sections 3.3 and 3.6.4).
    private var stamp: String {
        var (seconds, parts, text) = (time(nil), tm(), [CChar](repeating: 0, count: 64))
        gmtime_r(&seconds, &parts)
        let count = strftime(&text, text.count, "%a, %d %b %Y %H:%M:%S +0000", &parts)
        let date = String(decoding: text.prefix(count).map { UInt8(bitPattern: $0) }, as: UTF8.self)
        let domain = envelope.sender.drop { $0 != "@" }
        return "Date: \(date)\r\nMessage-ID: <\(seconds).\(UInt64.random(in: .min ... .max))\(domain)>\r\n"
    }

    /// - Parameters:
    ///   - exitCode: one of libcurl-errors(3).
    ///   - reply: the code of the server's last reply.
    private static func reason(exitCode: Int, reply: Int) -> String {
        switch exitCode {
        case 1: "this curl has no SMTP: install Debian's"
        case 6: "its host name is not found"
        case 7: "it accepts no connection at that port"
        case 28: "no answer within \(timeoutSeconds) s: check the port, and that your provider does not block it"
        case 35: "TLS has failed: smtps:// is for port 465, and smtp:// for STARTTLS"
        case 60, 77: "TLS has failed: it needs a certificate for its name that the managers trust"
        case 64: "it offers no STARTTLS"
        case 67, 94: "it refuses the user or the password"
        case _ where reply == 530: "it answers 530, and may need a user and a password"
        case _ where reply >= 400: "it answers \(reply)"
        default: "curl has failed with the exit code \(exitCode)"
        }
    }
}
