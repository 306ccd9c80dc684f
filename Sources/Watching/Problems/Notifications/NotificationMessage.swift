// swift-format-ignore-file: AlwaysUseLowerCamelCase

import ClusterModel
import DockerSchema
import Primitives

/// One message, and its request in each receiver's format. Pure.
struct NotificationMessage {
    /// The body of a JSON webhook.
    struct Body: Codable {
        struct Event: Codable {
            var Number: UInt64
            /// `problem`, `resolved`, or `notice` for an image.
            var State: String
            var ID: String
            var Kind: String
            var Severity: String
            var Object: String
            var Name: String
            var Stack: String?
            var Since: String
            var Until: String?
            var Summary: String
            var Details: [String]
        }

        var Cluster: String
        var Receiver: String
        var Text: String
        var Events: [Event]
    }

    private struct SlackBody: Encodable {
        var text: String
        var mrkdwn = false
        var unfurl_links = false
        var unfurl_media = false
    }

    private struct DiscordBody: Encodable {
        var content: String
        var allowed_mentions: [String: [String]] = ["parse": []]
        /// SUPPRESS_EMBEDS.
        var flags = 4
    }

    let cluster: ClusterID
    let receiver: NotificationReceiver
    /// Empty for a test, and for a ping.
    let incidents: [Incident]

    func request() throws -> NotificationRequest {
        let target = receiver.target
        var request = NotificationRequest(url: target.url, headers: ["Content-Type": "application/json"], body: nil)
        switch target.format {
        case .ping: request.headers["Content-Type"] = nil
        case .json:
            request.body = try DockerJSON.encode(
                Body(Cluster: cluster.description, Receiver: receiver.name, Text: text(), Events: incidents.map(\.json))
            )
        case .slack:
            // Slack's mentions and links need angle brackets. Compatible servers also take `@name` for a mention.
            request.body = try DockerJSON.encode(
                SlackBody(text: text(replacing: ["&": "&amp;", "<": "&lt;", ">": "&gt;", "@": "@\u{200B}"])))
        case .discord:
            request.headers["User-Agent"] = target.format.userAgent
            // Discord interprets nothing inside a code block.
            let (opening, closing) = ("```\n", "\n```")
            let room = NotificationLimits.discordBytes - opening.utf8.count - closing.utf8.count
            request.body = try DockerJSON.encode(
                DiscordBody(content: opening + text(bytes: room, replacing: ["`": "'"]) + closing))
            let (path, query) = (target.url.prefix { $0 != "?" }, target.url.drop { $0 != "?" })
            // The webhook's endpoint for Slack's format cannot turn mentions off.
            if path.hasSuffix("/slack") { request.url = String(path.dropLast("/slack".count)) + String(query) }
            // Without `wait`, Discord also answers with success if it drops the message.
            if !query.dropFirst().split(separator: "&").contains(where: { $0.hasPrefix("wait=") }) {
                request.url += query.isEmpty ? "?wait=true" : "&wait=true"
            }
        case .ntfy:
            request.headers.merge(["Content-Type": "text/plain; charset=utf-8", "Title": title]) { $1 }
            if incidents.contains(where: { $0.rank == 0 }) { request.headers["Priority"] = "high" }
            request.body = Array(text().utf8)
        case .telegram:
            let chat = try TelegramChat(url: target.url)
            (request.url, request.body) = (chat.endpoint, try chat.body(text: text()))
        case .mail:
            let envelope = try MailEnvelope(target)
            (request.envelope, request.headers) = (envelope, [:])
            request.body = envelope.message(subject: subject, text: text(bytes: NotificationLimits.mailBytes))
            return request
        }
        if !target.authorization.isEmpty { request.headers["Authorization"] = target.authorization }
        return request
    }

    private var ranked: [Incident] { incidents.sorted { ($0.rank, $0.event) < ($1.rank, $1.event) } }

    private var subject: String {
        let first = ranked.first?.headline.singleLine(bytes: NotificationLimits.titleBytes) ?? "TEST"
        return "[swarm] \(first)" + (incidents.count > 1 ? " (and \(incidents.count - 1) more)" : "")
    }

    /// A header's value, encoded by RFC 2047 unless it is ASCII that cannot be taken for such an encoding.
    private var title: String {
        guard let first = ranked.first else { return "TEST" }
        let name = first.name.singleLine(bytes: NotificationLimits.titleBytes)
        let title = "\(first.label): \(name)" + (incidents.count > 1 ? " and \(incidents.count - 1) more" : "")
        let isPlain = title.utf8.allSatisfy { $0 < 0x7f && $0 != UInt8(ascii: "=") }
        return isPlain ? title : "=?UTF-8?B?\(DockerJSON.base64(Array(title.utf8)))?="
    }

    /// If several incidents do not fit, the text has only their first lines.
    private func text(bytes: Int = NotificationLimits.textBytes, replacing: [Unicode.Scalar: String] = [:]) -> String {
        if incidents.isEmpty { return "TEST: The cluster sends its problems to this receiver, \(receiver.name)." }
        let blocks: [[String]] = ranked.map { incident in
            incident.text.map { line in line.unicodeScalars.map { replacing[$0] ?? String($0) }.joined() }
        }
        let whole = Array(blocks.joined(separator: [""]))
        let lines = whole.textBytes <= bytes || blocks.count == 1 ? whole : blocks.compactMap(\.first)
        return lines.fitting(bytes: bytes).joined(separator: "\n")
    }
}

extension Incident {
    fileprivate var rank: Int {
        endedAt != nil && kind != Self.restartKind && imageLabel == nil ? 2 : isFailure ? 0 : 1
    }
    fileprivate var label: String { imageLabel ?? ["FAILURE", "WARNING", "RESOLVED"][rank] }
    var headline: String { "\(label): \(summary)" }

    fileprivate var text: [String] {
        func minute(_ time: Timestamp) -> String {
            "\(time.rfc3339.prefix(10)) \(time.rfc3339.dropFirst(11).prefix(5))"
        }
        if imageLabel != nil { return [headline] + lines }
        if kind == Self.restartKind { return [headline, "Back since \(minute(since)) UTC"] + lines }
        if let endedAt { return [headline, "From \(minute(since)) to \(minute(endedAt)) UTC"] }
        let relapse = relapses == 0 ? "" : ". It has come back, so its end is reported only after a longer time"
        return [headline, "Since \(minute(since)) UTC\(relapse)"] + lines
    }

    fileprivate var json: NotificationMessage.Body.Event {
        NotificationMessage.Body.Event(
            Number: event, State: imageLabel != nil ? "notice" : endedAt == nil ? "problem" : "resolved", ID: problem,
            Kind: kind,
            Severity: isFailure ? "failure" : "warning", Object: object, Name: name, Stack: stack.isEmpty ? nil : stack,
            Since: since.rfc3339, Until: endedAt?.rfc3339, Summary: summary, Details: lines)
    }
}

extension String {
    /// The text within a limit, with spaces for the characters that break a line or change its direction.
    func singleLine(bytes limit: Int) -> String {
        let ellipsis = utf8.count > limit ? "…" : ""
        var (line, room) = ("", limit - ellipsis.utf8.count)
        for scalar in unicodeScalars {
            room -= UTF8.width(scalar)
            if room < 0 { break }
            switch scalar.value {
            case 0..<0x20, 0x7f...0x9f, 0x2028...0x202e, 0x2066...0x2069: line += " "
            default: line.unicodeScalars.append(scalar)
            }
        }
        return line + ellipsis
    }
}

extension [String] {
    /// The size of the lines with their newlines.
    var textBytes: Int { reduce(0) { $0 + $1.utf8.count + 1 } }

    /// The first lines that fit, and one that counts the others.
    func fitting(bytes limit: Int) -> [String] {
        if textBytes <= limit { return self }
        func note(_ omitted: Int) -> [String] { ["… and \(omitted) more: \(Remedy.status.line())"] }
        var room = limit - note(count).textBytes
        let kept = prefix { line in
            room -= line.utf8.count + 1
            return room >= 0
        }
        return Array(kept) + note(count - kept.count)
    }
}
