/// The compose files of a folder or commit for which the user names none.
public struct ProjectFiles: Hashable, Sendable {
    public static let variable = "COMPOSE_FILE"
    /// Compose takes the first existing file of each list.
    public static let usualNames = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"]
    static let overrideNames = [
        "compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml",
    ]

    /// In the order of merging; empty if there is none.
    public var names: [String]
    /// The override file, if the search has added it to ``names``.
    public private(set) var override: String?
    /// The override file, if the search has left it out.
    var unread: String?
    /// Files that lose against one with another usual name.
    var shadowed: [String] = []

    public init(names: [String] = []) { self.names = names }

    /// - Parameters:
    ///   - variables: those of the environment and of `.env`.
    ///   - readsOverride: nil chooses as 0.9.0 did, by ``haveEdition(_:variables:read:)``.
    ///   - read: returns no bytes for a file that cannot be read.
    public init(
        variables: [String: String], readsOverride: Bool? = true, exists: (String) -> Bool, read: (String) -> [UInt8]
    ) throws(ComposeError) {
        let (usual, overrides) = (Self.usualNames.filter(exists), Self.overrideNames.filter(exists))
        let listed: [String] = Self.list(in: variables)
        self.init(names: listed.isEmpty ? Array(usual.prefix(1)) : listed)
        if listed.isEmpty, !usual.isEmpty, let name = overrides.first {
            if readsOverride ?? Self.haveEdition(names + [name], variables: variables, read: read) {
                names.append(name)
                override = name
            } else {
                unread = name
            }
        }
        guard !names.contains(where: { $0.contains("ENC[") }) else {
            throw ComposeError(Self.encryptionFault(of: Self.variable), at: Place(file: ".env"))
        }
        guard listed.isEmpty else { return }
        for rivals in [usual, overrides] {
            guard let first = rivals.first, names.contains(first) else { continue }
            for other in rivals.dropFirst() where read(other) != read(first) { shadowed.append(other) }
        }
    }

    /// Whether 0.9.0 has read all these files unasked. It decides for a stack whose last deployment has stored no choice.
    public static func haveEdition(_ names: [String], variables: [String: String], read: (String) -> [UInt8]) -> Bool {
        names.prefix(ComposeLimits.files).contains { name in
            YAMLReader.name(of: ComposeFile(name: name, bytes: read(name)), variables: variables, key: Edition.key)
                != nil
        }
    }

    /// The error for a setting of `.env` that is needed before the loader runs.
    public static func encryptionFault(of name: String) -> String {
        "\(name) in .env is encrypted, but is read before any file is decrypted: encrypt with "
            + "`sops --unencrypted-regex '^\(name)$'`"
    }

    private static func list(in variables: [String: String]) -> [String] {
        let separator: Character = variables["COMPOSE_PATH_SEPARATOR"]?.first ?? ":"
        let names: [Substring] = (variables[variable] ?? "").split(separator: separator)
        return names.map { String($0.dropFirst($0.hasPrefix("./") ? 2 : 0)) }
    }
}
