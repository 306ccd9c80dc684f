import Primitives
import Synchronization

/// A file that the loader offers to ``ComposeLoader/decrypt``: an env file, a secret or a config.
public struct OfferedFile: Sendable {
    public var file: ComposeFile
    /// Whether variables are read from it.
    public var isVariables: Bool
    /// Whether the compose file says `x-sops: true`.
    public var isAsked: Bool
}

public struct DecryptedFile: Hashable, Sendable {
    public var bytes: [UInt8]
    /// Secret bytes that go into the hash in an object's name, so that the name confirms no guess of the content.
    public var salt: [UInt8]
    /// The top-level keys whose values were not encrypted.
    public var publicNames: Set<String>

    public init(bytes: [UInt8], salt: [UInt8], publicNames: Set<String>) {
        self.bytes = bytes
        self.salt = salt
        self.publicNames = publicNames
    }
}

public enum Decryption: Hashable, Sendable {
    /// The file is not encrypted.
    case plain
    /// The file is used encrypted. The reason becomes a hint.
    case kept(reason: String)
    case opened(DecryptedFile)
}

/// Records a loader's decrypted and stored values, so that no message shows them. A class, because errors end the
/// loading, and they must be masked too.
public final class ClearText: Sendable {
    private struct State {
        /// Decrypted env files, by the names that messages show.
        var files: Set<String> = []
        /// The salt of each value.
        var values: [String: [UInt8]] = [:]
        /// The values of each variable's name.
        var variables: [String: Set<String>] = [:]
        var stored: [String: String] = [:]
    }

    public static let mask = "***"
    private let state = Mutex(State())

    init() {}

    /// The decrypted values of variables, and the contents of small secrets and configs.
    public var values: [String] { state.withLock { Array($0.values.keys) }.sorted() }

    /// The decrypted values of each variable.
    public var variables: [String: Set<String>] { state.withLock { $0.variables } }

    /// See ``StackPlan/storedSecrets``.
    var stored: [String: String] { state.withLock { $0.stored } }

    func note(stored: [String: String]) { state.withLock { $0.stored = stored } }

    func note(values: [String]) {
        state.withLock { for value in values where !value.isEmpty { $0.values[value] = [] } }
    }

    /// Replaces each of the values in a text, the longest first.
    public static func masking(_ values: [String], in text: String) -> String {
        values.sorted { $0.utf8.count > $1.utf8.count }.reduce(text) { $0.replacing($1, with: mask) }
    }

    public func masked(_ error: ComposeError) -> ComposeError {
        ComposeError(masked(error.message, at: error.place), at: error.place)
    }

    public func masked(_ warning: ComposeWarning) -> ComposeWarning {
        let message = masked(warning.message, at: warning.place)
        return message == warning.message ? warning : ComposeWarning(message, at: warning.place, cause: warning.cause)
    }

    private func masked(_ message: String, at place: Place) -> String {
        // The parser's messages quote parts of lines, such as the end of a password after a dollar sign.
        if place.line > 0, state.withLock({ $0.files.contains(place.file) }) {
            return
                "this line of the decrypted file is not KEY=VALUE, or uses a variable that is not set; single quotes "
                + "keep a $ as it is"
        }
        let stored = Array(self.stored.values)
        let hidden = (values + stored).map { $0.utf8.count < ComposeLimits.maskedBytes ? "\"\($0)\"" : $0 }
        let text = Self.masking(hidden.map { $0.replacing("\n", with: "\\n") }, in: message)
        if stored.isEmpty { return text }
        // A message may quote only a part of a stored value, or cut or escape it.
        func bare(_ text: String) -> String {
            text.replacing("\\n", with: "").lowercased().filter { $0.isLetter || $0.isNumber }
        }
        let sought = stored.map(bare)
        let pieces = text.split(separator: "\"", omittingEmptySubsequences: false).map { piece -> String in
            let parts = piece.split(separator: "…").map { bare(String($0)) }
            let isQuote = parts.contains { part in
                part.utf8.count >= ComposeLimits.maskedBytes && sought.contains { $0.contains(part) }
            }
            return isQuote ? Self.mask : String(piece)
        }
        return pieces.joined(separator: "\"")
    }

    fileprivate func note(_ file: DecryptedFile, named name: String, isVariables: Bool) {
        state.withLock { state in
            if isVariables {
                state.files.insert(name)
            } else if file.bytes.count <= ComposeLimits.maskedFileBytes,
                let text = String(validating: file.bytes, as: UTF8.self)?.stripped, !text.isEmpty
            {
                state.values[String(text)] = file.salt
            }
        }
    }

    func note(_ variables: [String: String], of file: DecryptedFile?) {
        guard let file else { return }
        state.withLock { state in
            for (name, value) in variables where !value.isEmpty && !file.publicNames.contains(name) {
                state.values[value] = file.salt
                state.variables[name, default: []].insert(value)
            }
        }
    }

    /// The salts of the decrypted values in a text.
    func salt(of text: String) -> [UInt8] {
        let found = state.withLock { $0.values }.filter { text.contains($0.key) }
        return Set(found.values).sorted { $0.lexicographicallyPrecedes($1) }.flatMap { $0 }
    }

    /// A variable from an encrypted file whose value the element takes, by interpolation or by a name without a value.
    func variable(usedBy element: Element, in environment: [String: String], withMergedLists: Bool) -> String? {
        let names = state.withLock { $0.variables }.filter { $0.value.contains(environment[$0.key] ?? "") }.keys
        return names.isEmpty ? nil : Self.first(of: Set(names), in: element, withMergedLists)
    }

    private static func first(of names: Set<String>, in element: Element, _ withMergedLists: Bool) -> String? {
        switch element.content {
        case .null: return nil
        case .scalar(let scalar):
            let merged = withMergedLists ? Element.variableNames(in: scalar.writtenInList) : []
            return (element.variableNames + merged + [scalar.text]).first(where: names.contains)
        case .list(let items): return items.lazy.compactMap { first(of: names, in: $0, withMergedLists) }.first
        case .map(let entries):
            return entries.lazy.compactMap { entry in
                entry.value.isNull && names.contains(entry.key)
                    ? entry.key : first(of: names, in: entry.value, withMergedLists)
            }.first
        }
    }
}

extension ComposeLoader {
    /// The key of an `env_file`, a secret or a config that demands or forbids decryption.
    static let decryptionKey = "x-sops"

    /// Decrypts a file if it is encrypted.
    ///
    /// - Parameter choice: the value of ``decryptionKey``.
    func open(
        _ file: ComposeFile, isVariables: Bool, choice: Bool? = nil, at place: Place, _ diagnostics: inout Diagnostics
    ) throws(ComposeError) -> Decryption {
        if choice == false { return .plain }
        let outcome: Decryption
        do {
            outcome = try decrypt(OfferedFile(file: file, isVariables: isVariables, isAsked: choice == true))
        } catch { throw ComposeError("cannot decrypt \(file.name): \(error)", at: place) }
        switch outcome {
        case .plain where choice == true:
            throw ComposeError("\(file.name) has \(Self.decryptionKey): true, but SOPS has not encrypted it", at: place)
        case .plain: break
        case .kept(let reason): diagnostics.warn("\(file.name) stays encrypted: \(reason)", at: place, cause: .hint)
        case .opened(let opened): clearText.note(opened, named: file.name, isVariables: isVariables)
        }
        return outcome
    }
}

extension Decryption {
    var file: DecryptedFile? { if case .opened(let file) = self { file } else { nil } }
}

extension StackReader {
    /// Checks that the variables of encrypted files go to no setting that nodes write to their disks.
    mutating func checkDecryptedVariables(in service: Field) throws(ComposeError) {
        func variable(_ field: Field?, withMergedLists: Bool = true) -> (field: Field, name: String)? {
            guard let field else { return nil }
            let element = field.key == "x-pre-deploy" ? field.element.without("environment") : field.element
            let name = loader.clearText.variable(
                usedBy: element, in: environment(at: field.place), withMergedLists: withMergedLists)
            return name.map { (field, $0) }
        }
        for key in ["args", "labels", "dockerfile_inline"] {
            let refused = variable(service["build"]?[key], withMergedLists: false)
            guard let (field, name) = refused ?? variable(service["build"]?[key]) else { continue }
            let finding =
                "uses \(name) of an encrypted file, which the image would keep in clear text: pass it with "
                + "build.secrets, or name it \(name)_unencrypted if it is no secret"
            if refused != nil {
                try miss(field.error(finding))
            } else {
                // Version 0.5.0 builds with such a value if it comes from a merged list.
                diagnostics.warn("\(field.path) \(finding)", at: field.place, cause: .hint)
            }
        }
        for key in ["command", "entrypoint", "healthcheck", "labels", "x-pre-deploy"] {
            guard let (field, name) = variable(service[key]) else { continue }
            diagnostics.warn(
                "\(field.path) uses \(name) of an encrypted file, and nodes store this setting in clear text: pass it "
                    + "under environment or secrets", at: field.place, cause: .hint)
        }
    }
}
