public import Compose
import Crypto
import FoundationEssentials
import Primitives

/// A file that SOPS has encrypted (https://getsops.io). Its values are encrypted with one data key, which the file
/// holds once for each recipient.
public struct SOPSFile: Sendable {
    public enum Format: Hashable, Sendable {
        case dotenv, yaml, json, ini, binary
    }

    /// The data key, encrypted with age.
    public struct Recipient: Hashable, Sendable {
        /// `age1…`
        public var name: String
        public var wrappedKey: String
    }

    public let format: Format
    /// Empty if only other kinds of keys open the file, or if it needs the keys of several groups.
    public let recipients: [Recipient]
    private let documents: [Tree]
    private let metadata: [String: String]

    /// Recognizes the format by the content, so that a file may have any name.
    ///
    /// - Parameter name: only tells a binary file from a JSON file whose one key is `data`.
    /// - Returns: nil if the file is not one of SOPS.
    public init?(_ bytes: [UInt8], name: String) throws(SOPSError) {
        // PowerShell redirects output as UTF-16. A mark of UTF-8 stays, because SOPS takes it for a part of the first key.
        let isWide = bytes.starts(with: [0xff, 0xfe]) || bytes.starts(with: [0xfe, 0xff])
        let bytes = isWide ? FileText.decoded(bytes).map { Array($0.utf8) } ?? [] : bytes
        let mark = Array(Decryptor.prefix.utf8)
        guard bytes.indices.contains(where: { bytes[$0...].starts(with: mark) }),
            let text = String(validating: bytes, as: UTF8.self)
        else { return nil }
        var fields: [(key: String, value: String)]
        if text.first(where: { !$0.isWhitespace }) == "{" {
            guard text.contains("\"sops\"") else { return nil }
            let tree = try JSONFormat.read(bytes)
            (documents, fields) = ([tree.without("sops")], tree["sops"]?.flattened() ?? [])
            let isBinary = documents[0].entries.map(\.key) == ["data"] && tree["data"]?.string != nil
            format = isBinary && !name.hasSuffix(".json") ? .binary : .json
        } else if text.lines.contains("sops:") {
            let trees = try YAMLFormat.read(text)
            (documents, fields) = (trees.map { $0.without("sops") }, trees.first?["sops"]?.flattened() ?? [])
            format = .yaml
        } else if text.lines.contains("[sops]") {
            let tree = try INIFormat.read(text)
            (documents, fields) = ([tree.without("sops")], tree["sops"]?.flattened() ?? [])
            // Earlier versions of SOPS escape the line breaks.
            fields = fields.map { ($0.key, $0.value.replacing("\\n", with: "\n")) }
            format = .ini
        } else if text.lines.contains(where: { $0.hasPrefix(DotEnvFormat.metadataPrefix) }) {
            let entries = try DotEnvFormat.read(text).entries
            let prefix = DotEnvFormat.metadataPrefix
            documents = [.map(entries.filter { !$0.key.hasPrefix(prefix) })]
            fields = entries.filter { $0.key.hasPrefix(prefix) }.map {
                (String($0.key.dropFirst(prefix.count)), $0.value.string ?? "")
            }
            format = .dotenv
        } else {
            return nil
        }
        guard fields.contains(where: { $0.key == "lastmodified" || $0.key == "mac" }) else { return nil }
        metadata = Dictionary(fields) { first, _ in first }
        recipients = Self.recipients(in: metadata)
    }

    private static func recipients(in metadata: [String: String]) -> [Recipient] {
        if metadata.keys.contains(where: { $0.hasPrefix("key_groups__list_1") }) { return [] }
        var found: [Recipient] = []
        for list in ["age", "key_groups__list_0__map_age"] {
            for index in 0... {
                let item = "\(list)__list_\(index)__map_"
                guard let name = metadata[item + "recipient"], let key = metadata[item + "enc"] else { break }
                found.append(Recipient(name: name, wrappedKey: key))
            }
        }
        return found
    }

    /// Decrypts the values, and checks the MAC over all of them.
    ///
    /// - Parameter asVariables: whether a YAML or JSON map is written as an env file.
    public func decrypted(by dataKey: [UInt8], asVariables: Bool = false) throws(SOPSError) -> DecryptedFile {
        let coversAll = metadata["mac_only_encrypted"]?.lowercased() != "true"
        var decryptor = Decryptor(key: SymmetricKey(data: dataKey), coversAll: coversAll)
        var trees: [Tree] = []
        for document in documents { trees.append(try decryptor.decrypted(document, path: [])) }
        try decryptor.check(mac: metadata["mac"] ?? "", modified: metadata["lastmodified"] ?? "")
        let entries = documents.flatMap(\.entries)
        let encrypted = entries.filter { Decryptor.isEncrypted($0.value) }.map(\.key)
        return DecryptedFile(
            bytes: try bytes(of: trees, asVariables: asVariables), salt: dataKey,
            publicNames: format == .binary ? [] : Set(entries.map(\.key)).subtracting(encrypted))
    }

    private func bytes(of trees: [Tree], asVariables: Bool) throws(SOPSError) -> [UInt8] {
        let first = trees.first ?? .null
        switch format {
        case .binary:
            guard case .text(let bytes)? = first["data"] else { throw SOPSError("its data is no text") }
            return bytes
        case .dotenv: return Array(DotEnvFormat.text(of: first).utf8)
        case .yaml where asVariables, .json where asVariables:
            return Array(try DotEnvFormat.literalText(of: trees.flatMap(\.entries)).utf8)
        case .yaml: return Array(YAMLFormat.text(of: trees).utf8)
        case .json: return Array((JSONFormat.text(of: first) + "\n").utf8)
        case .ini: return Array(INIFormat.text(of: first).utf8)
        }
    }
}

/// Decrypts the values of one file in their order, and sums them up for the MAC.
private struct Decryptor {
    static let prefix = "ENC[AES256_GCM,"

    private let key: SymmetricKey
    /// Whether the MAC also covers the values that are not encrypted.
    private let coversAll: Bool
    private var sum = SHA512()

    init(key: SymmetricKey, coversAll: Bool) {
        self.key = key
        self.coversAll = coversAll
        // This start keeps a MAC of one kind from being valid as the other.
        if !coversAll { sum.update(data: Array(SHA256.hash(data: Array("sops".utf8)))) }
    }

    static func isEncrypted(_ tree: Tree) -> Bool {
        if case .text(let bytes) = tree { bytes.starts(with: prefix.utf8) } else { false }
    }

    /// - Parameter path: the keys that lead to the value. Each value is authenticated with its path.
    mutating func decrypted(_ tree: Tree, path: [String]) throws(SOPSError) -> Tree {
        var context: String { path.joined(separator: ":") + ":" }
        switch tree {
        case .null: return tree
        case .comment(let bytes):
            return bytes.starts(with: Self.prefix.utf8) ? .comment(open(bytes, context)?.bytes ?? bytes) : tree
        case .list(var items):
            for index in items.indices { items[index] = try decrypted(items[index], path: path) }
            return .list(items)
        case .map(var entries):
            for (index, entry) in entries.enumerated() {
                entries[index].value = try decrypted(
                    entry.value, path: entry.value.isComment ? path : path + [entry.key])
            }
            return .map(entries)
        case .text(let bytes) where Self.isEncrypted(tree):
            guard let value = open(bytes, context).flatMap({ Self.value($0.bytes, ofType: $0.type) }) else {
                throw Self.changed("the value of \(path.joined(separator: ".")) does not match its tag")
            }
            add(value)
            return value
        case .text, .number, .time, .flag:
            if coversAll { add(tree) }
            return tree
        }
    }

    func check(mac: String, modified: String) throws(SOPSError) {
        let digits = Hexadecimal.text(of: sum.finalize()).uppercased()
        guard open(Array(mac.utf8), modified)?.bytes == Array(digits.utf8) else {
            throw Self.changed("its MAC does not match")
        }
    }

    private static func changed(_ finding: String) -> SOPSError {
        SOPSError("\(finding), so the file was changed without SOPS: restore it, and change it with `sops edit`")
    }

    private mutating func add(_ value: Tree) {
        switch value {
        case .text(let bytes): sum.update(data: bytes)
        case .number(let text): sum.update(data: Array(text.withoutExponent.utf8))
        case .time(let text): sum.update(data: Array(text.utf8))
        case .flag(let flag): sum.update(data: Array((flag ? "True" : "False").utf8))
        case .null, .comment, .list, .map: break
        }
    }

    /// The type is not authenticated, so the text must fit it: numbers and times are written without quotes.
    private static func value(_ bytes: [UInt8], ofType type: String) -> Tree? {
        var text: String { String(decoding: bytes, as: UTF8.self) }
        switch type {
        case "str", "bytes": return .text(bytes)
        case "comment": return .comment(bytes)
        case "int", "float": return Double(text) == nil ? nil : .number(text)
        case "bool": return Bool(text.lowercased()).map(Tree.flag)
        case "time": return text.allSatisfy { "0123456789-+:.TZ".contains($0) } ? .time(text) : nil
        default: return nil
        }
    }

    /// Opens `ENC[AES256_GCM,data:…,iv:…,tag:…,type:…]`.
    private func open(_ value: [UInt8], _ context: String) -> (bytes: [UInt8], type: String)? {
        let fields = value.dropFirst(Self.prefix.utf8.count).dropLast().split(separator: UInt8(ascii: ","))
        let names = ["data:", "iv:", "tag:", "type:"]
        guard value.starts(with: Self.prefix.utf8), value.last == UInt8(ascii: "]"), fields.count == names.count,
            zip(fields, names).allSatisfy({ $0.starts(with: $1.utf8) })
        else { return nil }
        let parts = zip(fields, names).map { Data($0.dropFirst($1.utf8.count)) }
        guard let data = Data(base64Encoded: parts[0]), let nonce = Data(base64Encoded: parts[1]),
            let tag = Data(base64Encoded: parts[2]),
            let box = try? AES.GCM.SealedBox(nonce: AES.GCM.Nonce(data: nonce), ciphertext: data, tag: tag),
            let clear = try? AES.GCM.open(box, using: key, authenticating: Array(context.utf8))
        else { return nil }
        return (Array(clear), String(decoding: parts[3], as: UTF8.self))
    }
}
