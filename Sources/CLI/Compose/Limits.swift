/// All limits of this module.
enum ComposeLimits {
    /// The length of a Traefik rule, and the nesting of its parentheses.
    static let traefikRuleCharacters = 4_096
    static let traefikRuleDepth = 8
    /// The `*` and `+`, and the `?` and `|`, in the pattern of a redirect.
    static let redirectRepetitions = 3
    static let redirectChoices = 8
    /// Size of a compose file, and of each file that it names.
    static let fileBytes = 4 << 20
    /// Compose files per stack, counting `include` and `extends`; also YAML documents per file.
    static let files = 64
    /// Services in one file, with the inactive ones: twice as many as one deployment takes.
    static let services = 4_000
    /// Variables for which an editor offers a field.
    static let outlinedVariables = 1_000
    /// Length of a file's name in the name of its config.
    static let fileKeyCharacters = 24
    /// Length of an `extends` chain.
    static let extendedLevels = 32
    /// The limits of DNS for a name and for each of its labels (RFC 1035 section 2.3.4).
    static let nameBytes = 253
    static let nameLabelBytes = 63
    /// Nesting depth of lists and maps, with aliases expanded.
    static let nestingLevels = 100
    /// All values of a stack's files, and all their text, in whichever way they expand; see ``ComposeBudget``.
    static let expandedValues = 400_000
    static let expandedBytes = 16 << 20
    /// Processor time for reading a stack. It ends work that grows faster than the number of values.
    static let processorSeconds = 20
    /// Values between two readings of the clock.
    static let clockIntervalValues = 64
    /// The cost in values of a published port, of text with variables, of an env file's text besides its variables,
    /// and of a long path of keys.
    static let valuesPerPort = 3
    static let scannedBytesPerValue = 16
    static let envFileBytesPerValue = 128
    static let pathBytesPerValue = 256
    /// Length of a file's path: the kernel's PATH_MAX.
    static let pathBytes = 4_096
    /// Length of an error or warning, which may quote a value of any size.
    static let messageCharacters = 1_000
    /// Nesting depth of variables: `${A:-${B:-…}}`.
    static let nestedVariables = 16
    /// Hexadecimal digits of a content's hash in an object's name.
    static let versionDigits = 8
    /// The part of a folder's path in the name of its volume. Another value would lead to other volumes.
    static let folderNameCharacters = 48
    /// The most names in the path of a folder that a node is asked to create.
    static let createdFolderDepth = 64
    /// Ports per service, with ranges expanded.
    static let servicePorts = 4096
    /// The kernel's maximum CPU time per period.
    static let processorMicroseconds: Int64 = 1 << 44 - 1
    /// The shortest decrypted value that is masked in a message even outside of quotes.
    static let maskedBytes = 4
    /// The largest decrypted secret or config that messages are searched for.
    static let maskedFileBytes = 4_096
    /// Positions printed per kind of warning.
    static let warningPlaces = 100
}
