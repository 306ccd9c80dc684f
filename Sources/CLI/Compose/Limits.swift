/// All limits of this module.
enum ComposeLimits {
    /// The length of a Traefik rule, and the nesting of its parentheses.
    static let traefikRuleCharacters = 4_096
    static let traefikRuleDepth = 8
    /// Size of a compose file or env_file.
    static let fileBytes = 4 << 20
    /// Compose files per stack, counting `include` and `extends`; also YAML documents per file.
    static let files = 64
    /// Length of an `extends` chain.
    static let extendedLevels = 32
    /// Nesting depth of lists and maps, with aliases expanded.
    static let nestingLevels = 100
    /// Values per file with aliases expanded, so that a few lines cannot grow into gigabytes.
    static let fileValues = 200_000
    /// All text of one file after interpolation.
    static let interpolatedBytes = 16 << 20
    /// Nesting depth of variables: `${A:-${B:-…}}`.
    static let nestedVariables = 16
    /// Hexadecimal digits of a content's hash in an object's name.
    static let versionDigits = 8
    /// Ports per service, with ranges expanded.
    static let servicePorts = 4096
    /// The kernel's maximum CPU time per period.
    static let processorMicroseconds: Int64 = 1 << 44 - 1
    /// Positions printed per kind of warning.
    static let warningPlaces = 100
}
