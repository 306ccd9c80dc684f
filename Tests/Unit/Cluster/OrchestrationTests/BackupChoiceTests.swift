import ClusterModel
import Primitives
import Recovering
import Testing

@Suite struct BackupChoiceTests {
    /// A letter for the lineage, then one for each handover; `-` for none.
    private func identity(_ text: String) -> VolumeIdentity? {
        let bytes = Array(text.utf8)
        if text == "-" { return nil }
        return bytes.dropFirst().reduce(VolumeIdentity(lineage: LineageID(value: UInt128(bytes[0])))) {
            $0.after(HandoverID(value: UInt128($1)))
        }
    }

    private func backups(_ text: String) -> [StoredBackup] {
        text.split(separator: " ").enumerated().map { index, word in
            var backup = StoredBackup(
                id: "\(index)", repository: "/b", volume: "data", host: "n1", time: .zero + .seconds(index))
            let parts = word.split(separator: "@").map(String.init)
            (backup.identity, backup.incarnation) = (identity(parts[0]), parts.dropFirst().first)
            return backup
        }
    }

    /// The backups by their times, the present data, the chosen backup, and whether there is a warning.
    @Test(arguments: [
        ("A Ax", "Axy", "1", false), ("A Ax A", "Ax", "1", true), ("A Ax A Ax", "-", "3", false),
        ("A Ax A", "A", "2", false), ("A Ax A Ax", "A", "2", true), ("A Ax A", "Ay", "2", false),
        ("A Ax", "A", "1", true),
        ("A B B", "A", "0", true), ("A B B", "B", "2", false), ("A A", "B", "1", false),
        ("A Ax Ay", "Ax", "1", true), ("A Ax Ay", "Ayz", "2", false), ("A Ax", "Ay", "1", true),
        ("- -", "A", "1", false), ("- A", "A", "1", false), ("A -", "A", "1", false),
    ])
    func historyDecidesBeforeTime(saved: String, present: String, chosen: String, warns: Bool) throws {
        let choice = try #require(try BackupChoice(among: backups(saved), replacing: identity(present)))
        #expect(choice.backup.id == chosen && choice.warnings.isEmpty != warns)
    }

    @Test(arguments: ["-", "A", "Az", "B"]) func aUserChoosesBetweenBranches(present: String) {
        #expect(throws: Failure.self) { try BackupChoice(among: backups("A Ax Ay"), replacing: identity(present)) }
    }

    /// The incarnation follows the `@`. The cluster that chooses is `p`.
    @Test(arguments: [
        ("A Ax A", "-", "1"), ("A@o Ax@o A@o", "-", "1"), ("A@o Ax@o A@o", "A", "1"), ("A@o Ax@s", "-", "1"),
        ("A@p Ax@s", "A", "0"), ("A@p Ax@s A@p Ax@s", "-", "2"), ("A@o Ax@p A@o", "-", "1"),
        ("A@p Ax@s", "Axy", "1"), ("A@o Ax@s A@o", "A", "2"), ("A@p Ax@p Ay@s", "-", "1"),
    ])
    func incarnationsTellACopyFromANodeThatWasCutOff(saved: String, present: String, chosen: String) throws {
        #expect(try BackupChoice(among: backups(saved), replacing: identity(present), own: "p")?.backup.id == chosen)
    }

    @Test func dataReturnsToTheClusterThatItHasLeft() throws {
        let choice = try BackupChoice(among: backups("A@p Ax@s"), replacing: identity("A"), own: "p", idleSince: .zero)
        #expect(choice?.backup.id == "1")
    }

    @Test(arguments: ["A@o Ax@s A@o", "A@o Ax@s A@o Ax@s"]) func aDrillDoesNotReplaceProduction(saved: String) {
        #expect(throws: Failure.self) { try BackupChoice(among: backups(saved), replacing: nil, own: "p") }
    }

    @Test func aVolumeRestoredFromABackupWithoutIdentityIsRelatedToIt() {
        var all = backups("- Ax")
        (all[0].created, all[1].created) = (.zero, .zero + .seconds(1))
        #expect(all[0].isUnrelated(to: all[1]))
        for index in all.indices { all[index].restoredLineage = identity("A")?.lineage }
        #expect(!all[0].isUnrelated(to: all[1]))
    }

    @Test func aClockThatWasSetBackDoesNotHideTheNewest() throws {
        var all = backups("A A")
        (all[0].sequence, all[1].sequence) = (2, 1)
        #expect(try BackupChoice(among: all, replacing: nil)?.backup.id == "0")
    }
}
