import Testing

@testable import ClusterModel
@testable import SettingParsers

@Suite struct OwnLabelTests {
    @Test func eachFamilyCoversTheKeysOfItsParser() {
        let families: [OwnLabel: [String]] = [
            .affinity: Affinity.allCases.map(\.label),
            .autoscale: AutoscaleRule.Label.allCases.map(\.name),
            .backup: BackupPolicy.Label.allCases.map(\.rawValue),
            .disconnect: Disconnect.allCases.map(\.label),
            .job: JobSchedule.Label.allCases.map(\.rawValue),
            .readiness: Readiness.Label.allCases.map(\.rawValue),
        ]
        for (family, keys) in families { #expect(keys.filter { !family.covers($0) } == []) }
    }

    @Test func aNameEndsAtADot() {
        #expect(OwnLabel.canary.covers("swarm.canary") && OwnLabel.canary.covers("swarm.canary.header"))
        #expect(!OwnLabel.http.covers("swarm.http-option.sticky") && !OwnLabel.http.covers("swarm.htt"))
        #expect(!OwnLabel.job.covers("swarm.job") && !OwnLabel.sticky.covers("swarm.sticky.more"))
    }

    @Test func deployersSetNoRecordOfTheDaemonOrOfAnotherObject() {
        #expect(OwnLabel.isForDeployers("swarm.stack.of-a-newer-client", on: .service))
        #expect(OwnLabel.isForDeployers("swarm.standby", on: .volume))
        for label in ["swarm.standby", "swarm.egress", "swarm.migration.helper", "swarm.git.builder", "swarm.new"] {
            #expect(!OwnLabel.isForDeployers(label, on: .service), "\(label)")
        }
        for label in ["swarm.volume.copy", "swarm.volume.aside-of", "swarm.migration", "swarm.sticky"] {
            #expect(!OwnLabel.isForDeployers(label, on: .volume), "\(label)")
        }
    }

    /// Releases have accepted the others on containers, so none may join these.
    @Test func theLabelsThatContainersAreRefusedStayTheSame() {
        let refused: [OwnLabel] = [
            .affinity, .autoscale, .canary, .disconnect, .http, .httpOption, .names, .quorum, .readiness, .rebalance,
            .sleep, .sticky,
        ]
        #expect(OwnLabel.allCases.filter { $0.row.onContainer == .refused } == refused)
        #expect(OwnLabel.misplacement(onContainer: "swarm.job.schedule") == .warned)
        #expect(OwnLabel.misplacement(onContainer: "swarm.egress") == .ignored)
    }
}
