package import Compose
import Crypto
import Primitives

/// The variables and optional env files that a deployment had, and the values that it lacked. The next one is compared
/// with them. They are lines of text, because the managers store a commit's ``CommitReport/UnsetVariables`` so. Pure.
package struct KnownInputs: Hashable, Sendable {
    /// The kinds of entries that list several words, because the managers store a limited number of entries.
    private enum List: String {
        /// The variables that env files set without encryption.
        case clear = "clear "
        /// `NAME=DIGEST` for each line of `.env` that the files use.
        case lines = "lines "
        /// A digest of each setting whose variables come from `.env`.
        case settings = "settings "
        /// A digest of each ``RefusedKey`` that the deployment has ignored. The managers hand a stack's entries that begin
        /// with `read ` to its previews.
        case ignored = "read without "
    }

    /// The managers cut a longer entry of a commit.
    package static let entryBytes: Int = 255
    private static let digestDigits: Int = 8
    /// Stands for all variables of a `.env` that has too many to list.
    package static let anyVariable: String = "*"

    /// The entry of a commit whose override file was read without being named.
    package static let overrideEntry: String = "read override"

    package private(set) var entries: [String]

    package init(entries: [String]) { self.entries = entries }

    /// - Parameter dotEnv: the names of the variables in its `.env`; nil takes them from the plan.
    package init(of plan: StackPlan, dotEnv: Set<String>? = nil) {
        entries = []
        add(.ignored, Set(plan.refusedKeys.map { Self.digest($0.path) }))
        entries += (dotEnv ?? Set(plan.envLines.keys)).sorted().map(Self.entry(ofVariable:))
        entries += plan.optionalFiles.map { Self.entry(ofFile: $0, in: plan) }.sorted()
        entries += Set(plan.missingValues.compactMap(\.id)).sorted()
        add(.clear, plan.clearVariables)
        let used: Set<String> = plan.namedVariables.union(plan.dotEnvLines.values.flatMap(\.names))
        add(.lines, Set(plan.envLines.filter { used.contains($0.key) }.map(Self.word(ofLine:value:))))
        let varying = plan.settings.filter { $0.value.written != $0.value.text && !$0.value.isComparedInSpecs }
        add(.settings, Set(varying.map { Self.digest($0.key, $0.value.text) }))
    }

    /// There is always one entry, which tells that the list is known.
    private mutating func add(_ list: List, _ words: Set<String>) {
        entries.append(list.rawValue)
        for word in words.sorted().map({ $0 + " " }) where (list.rawValue + word).utf8.count <= Self.entryBytes {
            if (entries[entries.count - 1] + word).utf8.count > Self.entryBytes { entries.append(list.rawValue) }
            entries[entries.count - 1] += word
        }
    }

    /// - Returns: nil if an earlier version has stored these inputs without the list.
    private func lists(_ start: String, in list: List) -> Bool? {
        let own: [String] = entries.filter { $0.hasPrefix(list.rawValue) }
        return own.isEmpty ? nil : own.contains { $0.contains(" " + start) }
    }

    static func digest(_ texts: String...) -> String {
        let hash = SHA256.hash(data: Array(texts.joined(separator: "\0").utf8))
        return String(Hexadecimal.text(of: hash).prefix(digestDigits))
    }

    private static func word(ofLine name: String, value: String) -> String { "\(name)=\(digest(name, value))" }
    private static func entry(ofVariable name: String) -> String { "has .env \(name)" }

    /// Each checkout has another folder.
    private static func entry(ofFile path: String, in plan: StackPlan) -> String {
        "has env_file " + path.trimmingPrefix(plan.checkout ?? plan.kept?.folder ?? "")
    }

    // MARK: Questions

    /// Nil after a deployment by 0.9.0.
    package func ignored(_ key: RefusedKey) -> Bool? { lists(Self.digest(key.path), in: .ignored) }

    /// Nil after a deployment by 0.9.0.
    package var hadOverride: Bool? { lists("", in: .ignored) == nil ? nil : entries.contains(Self.overrideEntry) }

    func lacked(_ missing: MissingValue) -> Bool { missing.id.map(entries.contains) ?? false }

    /// Whether the stored variable has been removed since a commit was deployed, which the managers note.
    func isRemoved(_ name: String) -> Bool { entries.contains(name) }

    func hadLine(_ name: String) -> Bool { entries.contains(Self.entry(ofVariable: name)) }
    func mayHaveHadLine(_ name: String) -> Bool { hadLine(name) || hadLine(Self.anyVariable) }
    func hadFile(_ path: String, in plan: StackPlan) -> Bool { entries.contains(Self.entry(ofFile: path, in: plan)) }

    /// Whether an env file had the variable without encryption; nil if that is not known.
    func wasClear(_ name: String) -> Bool? {
        if let isListed = lists(name + " ", in: .clear) { return isListed }
        // SOPS adds this variable to each file that it encrypts.
        return hadLine(Self.anyVariable) || hadLine(name) && hadLine("sops_mac") ? nil : hadLine(name)
    }

    /// Whether `.env` is known to have had no such line, or one with another value.
    func lackedLine(_ name: String, with value: String) -> Bool {
        hadLine(name, otherThan: value) || lists(name + "=", in: .lines) == false && !mayHaveHadLine(name)
    }

    func hadOtherLines(than plan: StackPlan) -> Bool { plan.envLines.contains { hadLine($0.key, otherThan: $0.value) } }

    /// Whether `.env` is known to have had this line with another value.
    private func hadLine(_ name: String, otherThan value: String) -> Bool {
        lists(name + "=", in: .lines) == true && lists(Self.word(ofLine: name, value: value), in: .lines) == false
    }

    /// Whether the setting is known not to have had this text.
    func hadOtherSetting(_ key: String, than text: String) -> Bool {
        lists(Self.digest(key, text), in: .settings) == false
    }
}

extension MissingValue {
    /// Its entry in ``KnownInputs``; nil if the files allow for the lack.
    var id: String? {
        switch cause {
        case .unset(let name), .unsetInLine(let name): "\(path) \(name)"
        case .optional, .missingFile: nil
        }
    }
}

extension WrittenSetting {
    /// The service's key and the setting's path within it; nil for a setting outside of services.
    static func inService(_ path: String) -> (key: String, field: String)? {
        let parts: [Substring] = path.split(separator: ".", maxSplits: 2)
        return parts.count == 3 && parts[0] == "services" ? (String(parts[1]), String(parts[2])) : nil
    }

    /// Whether ``LostValues`` finds a change of it by the ``MissingValue``s, or it is no running value.
    var isComparedInSpecs: Bool {
        ["environment", "command", "entrypoint", "healthcheck.test", "x-pre-deploy", "profiles", "build"].contains {
            Self.inService(path)?.field.hasPrefix($0) == true
        }
    }
}
