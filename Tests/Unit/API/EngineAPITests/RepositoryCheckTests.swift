import ClusterModel
import Primitives
import Recovering
import Testing

@testable import Problems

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
