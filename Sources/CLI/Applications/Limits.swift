/// The limits of a catalogue and its templates.
enum AppLimits {
    /// One file of a template. The managers keep no more for a whole stack.
    static let fileBytes = 1 << 20
    /// All that a template's variables add to its texts.
    static let expandedBytes = 4 << 20
    /// The generated and given values of a template, and the length of each.
    static let (values, valueBytes) = (1000, 4096)
    /// The entries of each of `variables`, `env` and `mounts`, and those of `domains`.
    static let entries: Int = 1000
    static let domains: Int = 100
    /// The time for which a catalogue's server may send nothing.
    static let silenceSeconds = 30
}
