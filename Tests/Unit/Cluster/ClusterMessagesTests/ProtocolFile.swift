import Foundation

/// Messages and enums of the protocol files. Parses only the subset of the language that those files use.
struct ProtocolFile {
    enum Label { case none, optional, repeated }

    struct Field {
        var number: Int
        var name: String
        var type: String
        var label: Label
        /// Name of the `oneof` that it belongs to.
        var choice: String?
        var isPacked = true
    }

    /// Fields in ascending order of number, keyed by the message's qualified name, such as `Mount.Bind`.
    private(set) var messages: [String: [Field]] = [:]
    /// Numbers of enum values, keyed by enum name and then by value name.
    private(set) var enums: [String: [String: Int]] = [:]

    /// All files in `Protocols/` except those of other projects.
    static func all() throws -> ProtocolFile {
        let folder = URL(fileURLWithPath: "Protocols").absoluteURL
        var file = ProtocolFile()
        for name in try FileManager.default.contentsOfDirectory(atPath: folder.path).sorted()
        where name.hasSuffix(".proto") && name != "buildkit.proto" {
            file.read(try String(contentsOf: folder.appendingPathComponent(name), encoding: .utf8))
        }
        return file
    }

    private mutating func read(_ text: String) {
        var scopes: [(kind: String, name: String)] = []
        for line in text.split(separator: "\n") {
            let code = line.split(separator: "//", omittingEmptySubsequences: false)[0]
            let words = code.split { " =;{}[]".contains($0) }.map(String.init)
            if code.contains("{") {
                scopes.append((words[0], words[1]))
                let name = scopes.filter { $0.kind != "oneof" }.map(\.name).joined(separator: ".")
                if words[0] == "message" { messages[name] = [] }
                if words[0] == "enum" { enums[name] = [:] }
                if code.contains("}") { scopes.removeLast() }
            } else if code.contains("}") {
                scopes.removeLast()
            } else if let scope = scopes.last, words.count >= 2, scope.kind != "service", words[0] != "reserved" {
                let name = scopes.filter { $0.kind != "oneof" }.map(\.name).joined(separator: ".")
                if scope.kind == "enum" {
                    enums[name]?[words[0]] = Int(words[1])
                } else {
                    messages[name]?.append(ProtocolFile.field(words, in: scope))
                }
            }
        }
        messages = messages.mapValues { $0.sorted { $0.number < $1.number } }
    }

    private static func field(_ words: [String], in scope: (kind: String, name: String)) -> Field {
        let label: Label = words[0] == "optional" ? .optional : words[0] == "repeated" ? .repeated : .none
        let rest = label == .none ? words[...] : words.dropFirst()
        return Field(
            number: Int(rest[rest.startIndex + 2]) ?? 0, name: rest[rest.startIndex + 1], type: rest[rest.startIndex],
            label: label, choice: scope.kind == "oneof" ? scope.name : nil, isPacked: !words.contains("packed"))
    }

    /// Returns the qualified name of a type used in `message`. Nested types take precedence over top-level ones.
    func resolved(_ type: String, in message: String) -> String {
        var scope = message.split(separator: ".").map(String.init)
        while true {
            let name = (scope + [type]).joined(separator: ".")
            if messages[name] != nil || enums[name] != nil || scope.isEmpty { return name }
            scope.removeLast()
        }
    }
}
