import ClusterModel
import Compose
import Primitives
import SwarmClient
import YAMLTree

/// Edits a template's compose file line by line, so that its comments stay. Lines that go become comments.
struct Translation {
    private var lines: [String]
    /// New lines by the line that they follow; those of inner mappings first.
    private var additions: [Int: [String]] = [:]
    /// False after an edit of something that has no lines of its own, or shares them by an anchor.
    private var isSound = true

    /// Adds the routes and secrets, unpublishes ports without a number, and keeps names within the stack.
    ///
    /// - Parameter login: the password file that guards all routes.
    static func text(of compose: String, _ settings: TemplateSettings, login: String?, isRetry: Bool = false) throws
        -> String
    {
        var room = AppLimits.fileBytes
        guard let root = try YAMLParser(compose).nextDocument(), root.fits(into: &room) else {
            throw CommandFailure("docker-compose.yml is empty, or too long with its aliases replaced")
        }
        guard let services = root["services"], !services.pairs.isEmpty else {
            throw CommandFailure("docker-compose.yml has no services")
        }
        if let route = settings.routes.first(where: { services[$0.service] == nil }) {
            throw CommandFailure("a domain leads to the service \(route.service), which docker-compose.yml lacks")
        }
        var edit = Translation(lines: compose.split(separator: "\n", omittingEmptySubsequences: false).map(String.init))
        // libyaml counts these as line breaks too.
        edit.isSound = !compose.unicodeScalars.contains { "\r\u{85}\u{2028}\u{2029}".unicodeScalars.contains($0) }
        for (key, service) in services.pairs where !service.pairs.isEmpty {
            let ports = service["ports"]?.items ?? []
            let published = ports.filter { port in
                let text = WrittenValue.interpolated(
                    port.text ?? "\(port["published"]?.text ?? ""):", settings.environment)
                return text?.split(separator: ":", omittingEmptySubsequences: false).dropLast().last?.isEmpty == false
            }
            if published.count < ports.count {
                edit.set("ports", of: service, to: published.map { "- " + $0.flowText })
            }
            // Compose leaves such a service alone once it has done its work.
            if service["restart"] == nil, service["deploy"]?["restart_policy"] == nil, service["extends"] == nil {
                edit.add(["restart: on-failure"], to: service)
            }
            // In Dokploy, all services of a template share a network besides their own.
            if let own = service["networks"], own.text == nil, !own.flowText.contains("default"),
                services.pairs.contains(where: { $1["networks"]?.flowText != own.flowText })
            {
                edit.set("networks", of: service, to: own.blockLines + [own.items.isEmpty ? "default:" : "- default"])
            }
            let routes = settings.routes.filter { $0.service == key.text }.map { _, host, port, path, stripsPath in
                var keys = ["host: \(host)", "port: " + (UInt16(port).map { "\($0)" } ?? WrittenValue.quoted(port))]
                if !path.isEmpty {
                    keys += ["path: " + WrittenValue.quoted(path)] + (stripsPath ? ["strip_path: true"] : [])
                }
                return "- {" + (keys + (login == nil ? [] : ["auth: front-door"])).joined(separator: ", ") + "}"
            }
            if !routes.isEmpty { edit.set("x-http", of: service, to: routes) }
        }
        // A fixed name would be shared by two installations, or belong to another stack.
        for (key, object) in (root["networks"]?.pairs ?? []) + (root["volumes"]?.pairs ?? [])
        where object["external"] == nil || (object["name"] ?? key).text == "dokploy-network" {
            for name in ["name", "external"] where object[name] != nil { edit.set(name, of: object, to: nil) }
        }
        for name in ["name", "version"] where root[name] != nil { edit.set(name, of: root, to: nil) }
        var secrets = settings.files.filter { !settings.values.tokens(in: $1).isEmpty }.keys.sorted().enumerated()
            .map { "generated-\($0 + 1): {file: \(WrittenValue.quoted("./" + $1))}" }
        if let login {
            secrets.append("front-door: {content: \(WrittenValue.quoted(login.replacing("$", with: "$$")))}")
        }
        if !secrets.isEmpty { edit.set("secrets", of: root, to: (root["secrets"]?.blockLines ?? []) + secrets) }
        guard edit.isSound || isRetry else {
            return try text(of: root.blockLines.joined(separator: "\n") + "\n", settings, login: login, isRetry: true)
        }
        return edit.lines.enumerated().flatMap { [$1] + (edit.additions[$0 + 1] ?? []) }.joined(separator: "\n")
    }

    /// - Parameter value: the lines below the key; nil removes it.
    private mutating func set(_ key: String, of mapping: YAMLNode, to value: [String]?) {
        if mapping.isFlow || mapping.anchor != nil || mapping[key]?.hasAnchor == true { isSound = false }
        for (name, old) in mapping.pairs where name.text == key {
            for line in lines.indices.clamped(to: name.mark.line - 1..<max(name.mark.line, old.lastLine)) {
                lines[line] = mapping.indent + "# " + lines[line].trimmingPrefix(mapping.indent)
            }
        }
        guard let value, !value.isEmpty || mapping.merged.contains(where: { $0[key] != nil }) else { return }
        add([key + (value.isEmpty ? ": []" : ":")] + value.map { "  " + $0 }, to: mapping)
    }

    private mutating func add(_ new: [String], to mapping: YAMLNode) {
        if mapping.isFlow || mapping.anchor != nil { isSound = false }
        additions[mapping.lastLine, default: []] += new.map { mapping.indent + $0 }
    }
}

extension YAMLNode {
    fileprivate var pairs: [(key: YAMLNode, value: YAMLNode)] {
        if case .mapping(let all) = content { all } else { [] }
    }
    fileprivate var items: [YAMLNode] { if case .sequence(let all) = content { all } else { [] } }
    fileprivate var indent: String { String(repeating: " ", count: (pairs.first?.key.mark.column ?? 1) - 1) }
    fileprivate var lastLine: Int { end.column == 1 ? end.line - 1 : end.line }
    fileprivate var hasAnchor: Bool { anchor != nil || (items + pairs.map(\.value)).contains(where: \.hasAnchor) }
    fileprivate var merged: [YAMLNode] { pairs.filter { $0.key.text == "<<" }.flatMap { [$1] + $1.items } }

    fileprivate func fits(into room: inout Int) -> Bool {
        room -= 1 + (text?.utf8.count ?? 0)
        return room >= 0 && (items + pairs.flatMap { [$0, $1] }).allSatisfy { $0.fits(into: &room) }
    }

    fileprivate subscript(key: String) -> YAMLNode? {
        pairs.first { $0.key.text == key }?.value ?? merged.compactMap { $0[key] }.first
    }

    fileprivate var flowText: String {
        switch content {
        case .scalar(let text, let isPlain):
            let isWord = isPlain && text.utf8.allSatisfy { $0 > 0x20 && !",[]{}:#".utf8.contains($0) }
            return isWord ? (text.isEmpty ? "null" : text) : WrittenValue.quoted(text)
        case .sequence(let items): return "[" + items.map(\.flowText).joined(separator: ", ") + "]"
        case .mapping(let all): return "{" + all.map { "\($0.flowText): \($1.flowText)" }.joined(separator: ", ") + "}"
        }
    }

    fileprivate var blockLines: [String] {
        let entries = pairs.flatMap { key, value in
            let inner = value.blockLines.map { "  " + $0 }
            return inner.isEmpty ? ["\(key.flowText): \(value.flowText)"] : [key.flowText + ":"] + inner
        }
        return entries + items.map { "- " + $0.flowText }
    }
}
