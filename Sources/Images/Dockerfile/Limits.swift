/// The limits of this module. Each name includes its unit.
public enum DockerfileLimits {
    /// Maximum size of a Dockerfile or .dockerignore.
    public static let fileBytes = 4 << 20
    static let instructions = 10_000
    /// Maximum nesting depth of `${A:-${B:-…}}`.
    static let nestedVariables = 16
    /// Maximum length of an instruction after variable expansion.
    static let expandedScalars = 4 << 20
    /// Maximum size of a whole expanded file; see ``DockerfileBudget``. A step compares one character with one part of
    /// a pattern.
    static let expandedBytes = 32 << 20
    static let expandedValues = 500_000
    static let patternSteps = 200_000_000
    /// The cost in steps of advancing a pattern by one character, besides that of its parts.
    static let stepsPerCharacter = 16
    /// Maximum length of a pattern in a .dockerignore or in `--exclude`: the kernel's PATH_MAX.
    static let ignorePatternBytes = 4_096
    /// Maximum length of an error, which may quote text of any size.
    static let messageScalars = 600
    /// Maximum length of a value that `${NAME#PATTERN}` and similar modifiers are applied to.
    static let patternValueScalars = 4_096
    static let healthcheckRetries = 1_000_000
}
