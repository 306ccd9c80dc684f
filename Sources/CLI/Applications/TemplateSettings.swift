import ClusterModel
import Compose
import Primitives
import SwarmClient

/// A `template.toml` with its values filled in, as Dokploy reads it. The texts hold tokens of ``values``.
struct TemplateSettings {
    let values = TemplateValues()
    var routes: [(service: String, host: HostName, port: String, path: String, stripsPath: Bool)] = []
    /// The variables of the compose file.
    var environment: [String: String] = [:]
    /// By their paths from the compose file's folder.
    var files: [String: String] = [:]
    /// The variables that hold a host name.
    var domains: [String: String] = [:]
    /// The names of `[variables]` and of `env`.
    var names: Set<String> = []
    private let host: String

    /// - Parameter needed: the variables that the compose file uses without a default.
    init(_ text: String, stack: String, host: String, given: [String: String], needed: [String] = []) throws {
        let root: TOML
        do { root = try TOML(text) } catch { throw CommandFailure("template.toml: \(CommandFailure.text(of: error))") }
        try Self.checkSize(of: root)
        (self.host, environment["APP_NAME"]) = (host, stack)
        var definitions: [(name: String, text: String)] =
            root["variables"]?["APP_NAME"] == nil ? [("APP_NAME", stack)] : []
        for case (let name, .string(let text)) in root["variables"]?.members ?? [] { definitions.append((name, text)) }
        let entries = (root["config"]?["domains"]?.items ?? []).filter { $0["serviceName"]?.text?.isEmpty == false }
        // The main variable gets the user's host name, and the others names below it: `api_domain` gets `api.HOST`.
        let hosts = entries.map { $0["host"]?.text ?? "" }
        let named = definitions.filter { $1 == "${domain}" || hosts.contains("${\($0)}") && !$1.contains("${") }.map(
            \.name)
        let routed = hosts.flatMap { text in named.filter { text.contains("${\($0)}") } }
        let main = routed.first { $0 == "main_domain" } ?? routed.first ?? named.first ?? ""
        for name in named {
            domains[name] =
                try given[name].map { try HostName($0).description } ?? (name == main ? host : freeHost(name))
        }
        (values.variables, values.domain) = (domains, domains[main] ?? host)
        for (name, _) in definitions where domains[name] == nil {
            values.variables[name] = try given[name].map { try values.token($0, for: name) }
        }
        values.given = Set(values.variables.keys)
        try values.define(definitions)
        for entry in entries { try addRoute(entry) }
        try readEnvironment(root["config"]?["env"], given: given.filter { !values.given.contains($0.key) })
        // Dokploy runs Compose as root.
        if needed.contains("HOME"), environment["HOME"] == nil { environment["HOME"] = "/root" }
        // Dokploy leaves a variable empty that `env` does not pass on, even if it is a password.
        for name in needed + given.keys where environment[name] == nil { environment[name] = values.variables[name] }
        for mount in root["config"]?["mounts"]?.items ?? [] {
            let path = try values.resolved(try values.expanded(mount["filePath"]?.text, for: "path"))
            let names = path.utf8.split(separator: UInt8(ascii: "/")).map { String(Substring($0)) }.filter { $0 != "." }
            guard !names.contains(".."), !path.utf8.contains(where: { $0 < 0x20 || $0 == UInt8(ascii: "$") }) else {
                throw CommandFailure("its file \(path.debugDescription) is not a plain path below its own folder")
            }
            if names.isEmpty || path.hasSuffix("/") { continue }
            files["files/" + names.joined(separator: "/")] = try values.expanded(
                mount["content"]?.text, for: "generated")
        }
    }

    private static func checkSize(of root: TOML) throws {
        let sections: [(name: String, value: TOML?, limit: Int)] = [
            ("variables", root["variables"], AppLimits.entries),
            ("config.env", root["config"]?["env"], AppLimits.entries),
            ("config.mounts", root["config"]?["mounts"], AppLimits.entries),
            ("config.domains", root["config"]?["domains"], AppLimits.domains),
        ]
        for (name, value, limit) in sections {
            guard let value, value.members.count + value.items.count > limit else { continue }
            throw CommandFailure("template.toml: \(name) has more than the limit of \(limit) entries")
        }
    }

    private func freeHost(_ name: String) -> String {
        let words = name.lowercased().split { !$0.isASCII || !$0.isLetter && !$0.isNumber }
        let label = words.filter { !["domain", "host", "hostname", "url"].contains($0) }.joined(separator: "-")
        let usual = "\(label.isEmpty ? "app" : label).\(host)"
        let isTaken = domains.values.contains(usual) || routes.contains { $0.host.description == usual }
        return isTaken ? "\(label)\(domains.count + routes.count).\(host)" : usual
    }

    private mutating func addRoute(_ entry: TOML) throws {
        let (service, values) = (entry["serviceName"]?.text ?? "", values)
        func text(_ key: String) throws -> String {
            try values.resolved(try values.expanded(entry[key]?.text, for: key))
        }
        let (port, path) = (try text("port"), try text("path").pathNames.map { "/" + $0 }.joined())
        var name = try text("host")
        // A template chooses no host name by itself.
        if !([host] + domains.values).contains(where: { ("." + name).hasSuffix("." + $0) || name.hasSuffix("-" + $0) })
        {
            name = host
        }
        if routes.contains(where: { $0.host.description == name && $0.path == path }) { name = freeHost(service) }
        routes.append(
            (service, try HostName(name), port.isEmpty ? "3000" : port, path, entry["stripPath"]?.text == "true"))
    }

    /// Dokploy joins the lines of either form, reads them with npm's dotenv, and lets Compose replace each `${NAME}`.
    private mutating func readEnvironment(_ env: TOML?, given: [String: String]) throws {
        let values = values
        let entries = (env?.members ?? []) + (env?.items ?? []).map { $0.members.first ?? (key: "", value: $0) }
        let lines = entries.map { ($0.isEmpty ? "" : $0 + "=") + ($1.text ?? "") }
        let text = try lines.map { try values.expanded($0, for: String($0.prefix { $0 != "=" })) }.joined(
            separator: "\n")
        // A quote may span lines, any other `#` begins a comment, and a line of another form is skipped.
        let line =
            /(?m)^\h*+(?:export )?([\w.-]++)(?:\h*+=|: )\h*+(?:(["'`])((?:\\.|(?!\2)[^\\])*+)\2\h*+(?=#|$)|([^#\n]*+))/
        let pairs = text.matches(of: line.matchingSemantics(.unicodeScalar)).map { match in
            let value = String(match.3 ?? match.4?.stripped ?? "")
            return (String(match.1), match.2 == "\"" ? value.replacing("\\n", with: "\n") : value)
        }
        let written = Dictionary(pairs) { $1 }
        names = Set(written.keys).union(values.variables.keys)
        for (name, value) in given {
            // A generated password changes wherever it is used, so that a client and its database still agree.
            if let old = written[name], old.unicodeScalars.count == 1, let index = values.tokens(in: old).first {
                values.tokens[index] = (value, name, nil)
            }
            environment[name] = try values.token(value, for: name)
        }
        for (name, value) in pairs where given[name] == nil {
            let text = try value.replacing(/\$\{\{([\w.-]++)\}\}/) { try values.spend(written[String($0.1)] ?? "") }
            environment[name] = try values.replacing(in: text) { WrittenValue.interpolated("${\($0)}", environment) }
        }
    }
}
