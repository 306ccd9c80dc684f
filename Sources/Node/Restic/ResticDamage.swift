/// The damaged objects of a repository that a run of restic names.
struct ResticDamage {
    private static let corruptions = [
        "ciphertext verification failed", "id does not match", "invalid data", "unexpected pack id",
        "unexpected file size", "wrong data returned", "file is too short", "pack size does not match",
        "nonce is invalid",
    ]
    private static let absences = ["not found in index", "not found in repository", "unknown blob"]

    /// The line that explains it best: one that names a file of the volume, if there is any.
    let line: String
    /// The abbreviated ids of the objects.
    let objects: Set<Substring>
    /// False if objects are only missing, as they also are for a reader while another restic prunes.
    let isCorruption: Bool

    init?(_ errors: String) {
        func has(_ line: String, _ phrases: [String]) -> Bool { phrases.contains { line.lowercased().contains($0) } }
        let lines = ResticFault.lines(of: errors).filter { line in
            let isPack = line.hasPrefix("pack ") || line.contains("<data/")
            return has(line, Self.corruptions + Self.absences)
                || isPack && has(line, ResticFault.absences)
        }
        guard let first = lines.first else { return nil }
        line = lines.first { $0.hasPrefix(ResticFault.filePrefix) } ?? first
        let ids: [Substring] = lines.flatMap { $0.split { !$0.isLetter && !$0.isNumber } }
            .filter { $0.count >= ResticLimits.shortIDCharacters && $0.allSatisfy(\.isHexDigit) }
        objects = Set(ids.map { $0.prefix(ResticLimits.shortIDCharacters) })
        isCorruption = lines.contains { has($0, Self.corruptions) }
    }
}
