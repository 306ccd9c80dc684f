import ClusterModel
import Testing

@testable import Deploying

@Suite struct CrashRuleTests {
    private static func policy(_ condition: RestartCondition) -> RestartPolicy {
        var policy = RestartPolicy()
        policy.condition = condition
        return policy
    }

    /// The verdicts of an update, a probation, `status`, and a first start that is watched for 5 s.
    private func verdicts(
        _ state: TaskState, _ cause: TaskCause? = nil, seconds: Int, restart: RestartPolicy = policy(.any)
    ) -> [Bool] {
        let rules: [CrashRule] = [
            .update(restart), .probation(restart), .loop(restart), .firstStart(within: .seconds(5)),
        ]
        return rules.map { $0.isCrash(CrashRule.Run(state: state, cause: cause, length: .seconds(seconds))) }
    }

    @Test func `A failure counts within the window of whoever asks`() {
        #expect(verdicts(.failed, .nonZeroExit, seconds: 2) == [true, true, true, true])
        #expect(verdicts(.failed, .nonZeroExit, seconds: 60) == [true, true, true, false])
        #expect(verdicts(.failed, .nonZeroExit, seconds: 400) == [true, true, false, false])
        #expect(verdicts(.rejected, seconds: 0) == [true, false, false, false])
    }

    @Test func `A lost machine and an orderly stop are no crashes`() {
        #expect(!verdicts(.failed, .containerLost, seconds: 2).contains(true))
        #expect(!verdicts(.shutdown, seconds: 2).contains(true))
    }

    @Test func `An exit with 0 counts only for a program that is always restarted`() {
        #expect(verdicts(.complete, seconds: 2) == [true, true, true, false])
        #expect(verdicts(.complete, seconds: 60) == [true, true, false, false])
        #expect(!verdicts(.complete, seconds: 2, restart: Self.policy(.onFailure)).contains(true))
    }

    @Test func `A run that does its work ends a series`() {
        let rule: CrashRule = .briefRuns(Self.policy(.any))
        let brief = CrashRule.Run(state: .complete, cause: nil, length: .seconds(1))
        let long = CrashRule.Run(state: .complete, cause: nil, length: .seconds(60))
        #expect(rule.keepsCrashing([long, brief, brief, brief]))
        #expect(!rule.keepsCrashing([brief, long, brief, brief]))
    }
}
