import ClusterModel
import Primitives
import Testing

@testable import EngineAPI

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
            backup.identity = identity(String(word))
            return backup
        }
    }

    /// The backups by their times, the present data, the chosen backup, and whether there is a warning.
    @Test(arguments: [
        ("A Ax", "Axy", "1", false), ("A Ax A", "Ax", "1", true), ("A Ax A", "-", "1", true),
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

@Suite struct RepositoryCheckTests {
    private func time(hour: Int) -> Timestamp { .zero + .seconds(hour * 3600) }

    @Test func checksAreDailyAndRetriedHourly() {
        var repository = BackupRepository(location: "/b", password: "p")
        #expect(!repository.isCheckDue(at: time(hour: 0)) && repository.isCheckDue(at: time(hour: 1)))
        repository.note(.failed("no answer"), at: time(hour: 1))
        #expect(repository.problem?.kind == .checkFailing && repository.isCheckDue(at: time(hour: 2)))
        repository.note(.intact(isWhole: false), at: time(hour: 100))
        #expect(repository.problem == nil && repository.check?.passes == 1)
        #expect([2, 123, 124].map { repository.isCheckDue(at: time(hour: $0)) } == [true, false, true])
    }

    @Test func onlyACheckOfAllDataClearsDamage() {
        var repository = BackupRepository(location: "/b", password: "p")
        for finding in [RepositoryFinding.damaged("pack 1"), .failed("no answer"), .intact(isWhole: false)] {
            repository.note(finding, at: .zero)
            #expect(repository.problem?.kind == .repositoryDamaged)
        }
        repository.note(.intact(isWhole: true), at: .zero)
        #expect(repository.problem == nil)
    }
}
