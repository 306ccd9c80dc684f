/// The limits of this module. Each name includes its unit.
public enum DockerfileLimits {
    /// Maximum size of a Dockerfile or .dockerignore.
    public static let fileBytes = 4 << 20
    static let instructions = 10_000
    /// Maximum nesting depth of `${A:-${B:-…}}`.
    static let nestedVariables = 16
    /// Maximum length of an instruction after variable expansion.
    static let expandedScalars = 4 << 20
    /// Maximum length of a value that `${NAME#PATTERN}` and similar modifiers are applied to.
    static let patternValueScalars = 4_096
    static let healthcheckRetries = 1_000_000
}
