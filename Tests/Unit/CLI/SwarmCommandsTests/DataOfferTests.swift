import ClusterModel
import DockerSchema
import EngineFakes
import Primitives
import Testing

@testable import Operations
@testable import StackClient
@testable import SwarmClient

/// The texts about missing and renamed volumes.
@Suite struct DataOfferTests {
    private func mount(isAnonymous: Bool = false) -> Docker.SlotVolume {
        var mount = Docker.SlotVolume(ServiceID: "s", Service: "db", Slot: 1, Target: "/d", Volume: "data")
        (mount.NodeID, mount.Missing, mount.Anonymous) = ("id3", true, isAnonymous)
        var lost = Docker.SlotCandidate(Name: "data", NodeID: "id3", Node: "n3", Kind: .volume)
        var aside = Docker.SlotCandidate(Name: "old", NodeID: "id2", Node: "n2", Kind: .aside)
        (lost.NodeReady, aside.Relation) = (false, .earlier)
        mount.Candidates = [lost, aside]
        return mount
    }

    @Test func eachReachableCandidateHasItsCommand() {
        let backups = (1...6).map { number in
            var backup = Docker.VolumeBackup(
                ID: "b\(number)", Volume: "data", Node: "n3", Repository: "/r", Time: "", Scheduled: true, Live: false)
            backup.Lineage = number < 3 ? "first" : "second"
            return backup
        }
        var mount = mount()
        mount.NeedsForce = true
        let offer = DataOffer(mount, backups: .init(Backups: backups, Warnings: []), namesMount: true)
        let choices = ["n2/old", "--backup b6", "--backup b5", "--backup b4", "--backup b2", "--empty"]
        #expect(offer.rows.map(\.command) == [""] + choices.map { "swarmctl volume use db.1 \($0) --mount /d --force" })
        let values = offer.rows.map { row in row.choice.map { $0.volume ?? $0.backup ?? "empty" } }
        #expect(values == [nil, "id2/old", "b6", "b5", "b4", "b2", "empty"])
        #expect(offer.rows.compactMap(\.choice).allSatisfy { $0.needsForce && $0.target == "/d" && $0.service == "s" })
    }

    @Test func aRemovalNamesWhatIsLeft() throws {
        let text = try #require(RemovalNotice.text("n3", id: "id3", [], [], mounts: [mount()]))
        #expect(text.contains("db.1 waits") && text.contains("`swarmctl volume use db.1 n2/old`"))
    }

    @Test(arguments: [1, 2]) func aRemovalSaysThatASlotContinuesWithAnEarlierState(count: Int) throws {
        var mount = mount()
        for number in 1...count {
            var earlier = Docker.SlotCandidate(Name: "data", NodeID: "id\(number)", Node: "n\(number)", Kind: .volume)
            earlier.Relation = .earlier
            mount.Candidates.append(earlier)
        }
        let text = try #require(RemovalNotice.text("n3", id: "id3", [], [], mounts: [mount]))
        #expect(text.hasPrefix("db.1 loses the writes that only n3 has, and continues by itself with"))
        #expect(text.contains("volume, earlier state: `swarmctl volume use db.1 n1/data`"))
        // The cluster's list lacks volumes that have moved away.
        let list = Docker.ClusterVolumeList(Volumes: [.init(Name: "data", NodeID: "id3", Node: "n3")])
        #expect(RemovalNotice.text("n3", id: "id3", [], [], list, mounts: [mount])?.contains("db.1 waits") == true)
    }

    @Test func aProtectedSlotContinuesByItselfOnlyWithTheSameData() {
        var mount = mount()
        mount.Protected = true
        mount.Candidates.append(Docker.SlotCandidate(Name: "data", NodeID: "id4", Node: "n3", Kind: .volume))
        for isSame in [true, false] {
            mount.Candidates[2].Relation = isSame ? .same : .earlier
            let text = RemovalNotice.text("n3", id: "id3", [], [], mounts: [mount]) ?? ""
            #expect(text.hasPrefix(isSame ? "db.1 continues by itself" : "db.1 waits"), "\(text)")
        }
    }

    @Test func aTaskOnALostNodeMayOnlyLackItsDaemon() {
        var mount = mount()
        mount.MayRunOn = "n3"
        let offer = DataOffer(mount, backups: .init(Backups: [], Warnings: []), namesMount: false)
        #expect(offer.lines.last?.contains("If only swarmd is away on n3") == true)
        #expect(offer.title.hasPrefix("db.1 may still be running on n3"))
    }

    @Test func aRemovalNamesWhatIsLeftToASlotThatHasNotRunYet() throws {
        var mount = mount()
        mount.NodeID = nil
        mount.Candidates[1].Relation = nil
        let text = try #require(RemovalNotice.text("n3", id: "id3", [], [], mounts: [mount]))
        #expect(text.contains("db.1 waits") && text.contains("`swarmctl volume use db.1 n2/old`"))
        #expect(RemovalNotice.text("n2", id: "id2", [], [], mounts: [mount]) == nil)
    }

    @Test func aMissingExternalVolumeStopsAndLaterOnlyWarnsUnlessStrict() async throws {
        let file = "services: {db: {image: \"web:1\", volumes: [\"v:/d\"]}}\nvolumes: {v: {external: true}}"
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let first = try await folder.stack("deploy", file, on: engine)
            #expect(first.status == 1 && first.stderr.contains("deploy anyway with --new-volumes"), "\(first)")
            #expect(try await folder.stack("deploy", file, "--new-volumes", on: engine).status == 0)
            let strict = try await folder.stack("deploy", file, "--strict", on: engine)
            #expect(strict.status == 1 && strict.stderr.contains("volume v is external"), "\(strict)")
            let plain = try await folder.stack("deploy", file, on: engine)
            #expect(plain.status == 0 && plain.stderr.contains("volume v is external"), "\(plain)")
            try await engine.cluster.addWorker(2, volumes: [NodeVolume(name: "v", usedAt: .zero)])
            let found = try await folder.stack("deploy", file, "--strict", on: engine)
            #expect(found.status == 0, "\(found)")
        }
    }

    @Test func renamingsAreToldApart() {
        func spec(_ name: String, _ volume: String? = nil, image: String = "pg:1") -> ServiceSpec {
            var spec = ServiceSpec(
                name: name, task: TaskSpec(container: ContainerSpec(image: image)), mode: .replicated(1))
            if let volume {
                spec.task.container.mounts = [
                    Mount(source: .volume(name: volume, copiesImageContent: true, definition: .init()), target: "/d/")
                ]
            }
            return spec
        }
        let rows: [(isAnonymous: Bool, wanted: ServiceSpec, prunes: Bool, kinds: [VolumeRenaming.Kind])] = [
            (false, spec("db", "data"), false, []),
            (false, spec("db", "new"), false, [.volume("new")]),
            (false, spec("db", "new-{{.Task.Slot}}"), false, [.volume("new-1")]),
            (false, spec("db", "other"), false, []),
            (true, spec("db"), false, []),
            (true, spec("db", "new"), false, [.named("new")]),
            (true, spec("pg", image: "pg:2"), true, [.service]),
            (true, spec("pg"), false, [.possibleService]),
            (true, spec("web", image: "web:1"), true, []),
        ]
        for (index, row) in rows.enumerated() {
            for isWritten in [true, false] {
                var former = mount(isAnonymous: row.isAnonymous)
                former.Written = isWritten
                let found = VolumeRenaming.all(
                    from: [Docker.ServiceSpec(spec("db"))], [former], to: [row.wanted], existing: ["data", "other"],
                    prunes: row.prunes)
                #expect(found.map(\.kind) == (isWritten ? row.kinds : []), "row \(index)")
            }
        }
    }
}
