import Access
import ClusterModel
import ClusterState
import Primitives
import Testing

@Suite struct DemandsTests {
    private let contained = TwoTeams.spec().with {
        $0.task.container.userNamespace = .required
        $0.task.container.labels[EgressRule.label] = "public"
        $0.task.limits.pids = 100
    }

    private func demanding() throws -> TwoTeams {
        var teams = try TwoTeams()
        try teams.write(TwoTeams.spec())
        try teams.allow(Allowance(.pids, "5"), Allowance(.egress, "none"))
        try teams.allow(Allowance(.userns), Allowance(.pids, "100"), Allowance(.egress, "public"))
        return teams
    }

    @Test func eachWeakerSettingIsRefused() throws {
        let teams = try demanding()
        #expect(teams.lifts(contained).isEmpty)
        #expect(teams.lifts(TwoTeams.spec()).count == 3)
        let weaker: [ServiceSpec] = [
            contained.with { $0.task.container.userNamespace = .auto }, contained.with { $0.task.limits.pids = 101 },
            contained.with { $0.task.limits.pids = -1 },
            contained.with { $0.task.container.labels[EgressRule.label] = "public,metadata" },
            contained.with { $0.task.container.labels[EgressRule.label] = "any" },
        ]
        for spec in weaker { #expect(teams.lifts(spec) == [nil]) }
        #expect(Confinement(of: "shop", in: teams.tables).allowancesAsItRuns.isEmpty)
    }

    @Test func onlyTheFirstUpdateThatMeetsThemCanBeUndoneUntilItSucceeds() throws {
        var teams = try demanding()
        try teams.write(contained)
        for state in [UpdateState.completed, .updating, .paused] {
            var service = try #require(teams.tables.service(named: "shop_web"))
            service.update = UpdateStatus(state: state, startedAt: .zero, message: "")
            try teams.apply([.update(.service(service), bySpec: false)])
            #expect(teams.lifts(TwoTeams.spec()).isEmpty == (state != .completed))
        }
        #expect(teams.lifts(TwoTeams.spec().with { $0.task.container.image = "nginx:2" }).count == 3)
        try teams.write(contained.with { $0.task.limits.pids = 99 })
        #expect(teams.lifts(TwoTeams.spec()).count == 3)
    }

    @Test func anAdministratorsServiceIsStillConfined() throws {
        var teams = try demanding()
        let service = try teams.write(TwoTeams.spec("shop", "new"), by: .root)
        #expect(service.spec.task.isConfined)
    }

    @Test func aBackupMayNameAServiceThatIsUpdatedLater() throws {
        var spec = contained.mounting(.named("shop_data", labels: [BackupPolicy.Label.service.rawValue: "shop_web"]))
        spec.name = "shop_files"
        #expect(try demanding().lifts(spec).isEmpty)
    }

    @Test func aBuildWithoutAStackGetsTheDemandsOfAll() throws {
        var teams = try demanding()
        var other = StackPolicy()
        for demand in [Allowance(.egress, "10.0.0.1"), Allowance(.pids, "7")] { other.add(demand) }
        func demands(_ stacks: [String]) -> String {
            let found = Demands(ofBuildFor: stacks, by: TwoTeams.deployer.rights, in: teams.tables)
            return "\(found.needsUserNamespace) \(found.processLimit ?? 0) \(found.egress?.description ?? "any")"
        }
        try teams.record(of: "blog") { $0.policy = other }
        #expect(demands([]) == "true 100 public" && demands(["shop2"]) == "false 0 any")
        try teams.record(of: "shop2") { $0.policy = other }
        #expect(demands([]) == "true 7 none" && demands(["shop"]) == "true 100 public")
    }

    @Test func aPreviewInheritsThem() throws {
        var teams = try demanding()
        var source = StackSource.blank
        source.previewOf = "shop"
        try teams.record(of: "shop-new") { $0.source = source }
        #expect(teams.lifts(TwoTeams.spec("shop-new")).count == 3)
    }
}
