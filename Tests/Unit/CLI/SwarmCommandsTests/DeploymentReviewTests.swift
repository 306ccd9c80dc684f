import ClusterModel
import Compose
import DockerSchema
import EngineFakes
import Testing

@testable import StackClient

/// A deployment names what it takes away or leaves behind.
@Suite struct DeploymentReviewTests {
    private static let full = """
        services:
          db:
            image: db
            volumes: ["data:/data", "old:/old", "named:/named", "share:/share"]
            ports: ["8000-8002:80-82"]
            x-http: {host: a.test, port: 80}
          web:
            image: web
            deploy: {labels: {swarm.http: b.test}}
            ports: [{target: 53, published: 5353, protocol: udp}]
            volumes: [{type: volume, source: named, target: /w, volume: {subpath: w}}, "/srv/w/:/srv"]
        volumes:
          data: {x-standby: 30s}
          old: {external: true}
          named: {name: mine}
          share: {driver_opts: {type: none, o: bind, device: /mnt}}
        """

    private func plan(_ texts: [String]) throws -> StackPlan {
        try ComposeLoader(stack: "app", environment: [:], folder: "/", readFile: { _ in [] })
            .load(texts.map { ComposeFile(name: "c.yml", bytes: Array($0.utf8)) })
    }

    private func review(from old: [String], to new: [String]) throws -> (losses: [DeploymentLoss], notices: [String]) {
        let deployed = try plan(old).services.map { Docker.ServiceSpec($0.spec) }
        let wanted = try plan(new)
        return RemovedPart.review(RemovedPart.all(by: wanted, of: deployed), by: wanted)
    }

    private static let typos: [(String, String, String)] = [
        ("volumes: [", "volume: [", "volume app_data at /data"), ("volumes: [", "VOLUMES: [", "the bind of /srv/w at"),
        ("ports:", "Port:", "published ports 8000-8002/tcp"), ("x-http", "X_HTTP", "host name a.test"),
        ("x-http", "xHttp", "a.test"), ("x-http", "http", "a.test"), ("deploy", "deplyo", "b.test"),
        ("labels", "label", "b.test"), ("swarm.http", "swarm_http", "b.test"), ("published", "publish", "5353/udp"),
        ("protocol", "protocl", "5353/udp"), ("source", "Source", "volume mine at /w"),
        ("subpath", "sub-path", "subpath w"), ("external", "extenal", "volume old at /old"),
        ("name:", "Name:", "volume mine at /named"), ("driver_opts", "driverOpts", "driver_opts of volume app_share"),
        ("x-standby", "x_standby", "x-standby of volume app_data"),
        ("ports: [\"8000-8002:80-82\"]", "deploy: {ports: [\"8000-8002:80-82\"]}", "8000-8002"),
        ("source", "src", "volume mine at /w"), ("volumes: [", "mounts: [", "volume app_data at /data"),
        ("  web:", "service:\n  web:", "b.test"),
    ]

    @Test(arguments: typos)
    func aLossByANearMissIsRefused(right: String, wrong: String, lost: String) throws {
        let text = Self.full.replacing(right, with: wrong)
        let refused = try review(from: [Self.full], to: [text])
        #expect(!refused.losses.isEmpty && !refused.notices.joined().contains(lost), "\(refused)")
        #expect(refused.losses.contains { $0.summary.contains(lost) }, "\(refused)")
        let again = try review(from: [text], to: [text])
        #expect(again.losses.isEmpty && again.notices.isEmpty, "\(again)")
    }

    @Test(arguments: [
        "x-ports: [\"81:80\"]", "enviroment: {PORT: 81}", "volume: [/a]", "ports: [\"82:80\"], port: [\"83:80\"]",
    ])
    func anIntendedLossIsOnlyNamed(settings: String) throws {
        let found = try review(
            from: ["services: {a: {image: a, ports: [\"81:80\"]}}"],
            to: ["services: {a: {image: a, \(settings)}, b: {image: b, port: [\"81:80\"]}}"])
        #expect(found.losses.isEmpty && found.notices == ["service app_a loses published port 81/tcp"], "\(found)")
    }

    @Test(arguments: [("J", true), ("    J", true), ("volumes:\n  J", true), ("x-J", false)])
    func aServiceAtAWrongLevelIsNotPruned(place: String, isRefused: Bool) throws {
        let start = "services:\n  a:\n    image: a\n"
        let found = try review(
            from: [start + "  j: {image: j}"], to: [start + place.replacing("J", with: "j: {image: j}")])
        #expect(found.losses.count == (isRefused ? 1 : 0), "\(found)")
    }

    @Test func aVolumeThatLeavesItsPathIsNamed() throws {
        let found = try review(from: [Self.full], to: [Self.full.replacing("data:/data", with: "data:/dta")])
        #expect(
            found.losses.isEmpty && found.notices == ["service app_db loses volume app_data at /data"], "\(found)")
    }

    @Test func aNearMissInAnOverrideIsFound() throws {
        let more = "services: {db: {volumes: [\"/srv/more:/more\"]}}"
        let found = try review(from: [Self.full, more], to: [Self.full, more.replacing("volumes", with: "volums")])
        #expect(found.losses.count == 1, "\(found)")
    }

    @Test func aRenamedServiceLosesNothingUnlessItHasATypo() throws {
        let renamed = Self.full.replacing("  db:", with: "  store:")
        let found = try review(from: [Self.full], to: [renamed])
        #expect(found.losses.isEmpty && found.notices.isEmpty, "\(found)")
        let typo = try review(from: [Self.full], to: [renamed.replacing("volumes: [\"", with: "volume: [\"")])
        #expect(typo.losses.count == 1, "\(typo)")
    }

    @Test func onlyRefusalsChangeExitCodes() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let db = "db: {image: a, volumes: [\"/srv/d:/d\"], x-team: shop}"
            _ = try await folder.stack("deploy", "services: {\(db), mailer: {image: a}}", on: engine)
            let text = "services: {\(db)}"
            for verb in ["diff", "deploy"] {
                let kept = try await folder.stack(verb, text, "--strict", on: engine)
                #expect(kept.status == 0 && kept.stderr.contains("service app_mailer"), "\(kept)")
            }
            let typo = text.replacing("volumes", with: "volume")
            for option in ["--dry-run", "--detach", "--allow-loss"] {
                let refused = try await folder.stack("deploy", typo, option, on: engine)
                #expect(refused.status == 1 && refused.stderr.contains("correct or remove"), "\(refused)")
            }
            let routed = "services: {web: {image: a, deploy: {labels: {swarm.http: a.test, swarm.http.port: 80}}}}"
            _ = try await folder.stack("deploy", routed, "--detach", on: engine)
            let lossy = routed.replacing("swarm.http", with: "swarm_http")
            for option in ["--dry-run", "--detach"] {
                let refused = try await folder.stack("deploy", lossy, option, on: engine)
                #expect(refused.status == 1 && (refused.stdout + refused.stderr).contains("--allow-loss"), "\(refused)")
            }
            #expect(try await folder.stack("diff", lossy, on: engine).status == 2)
            for option in ["--dry-run", "--detach"] {
                let allowed = try await folder.stack("deploy", lossy, option, "--allow-loss", on: engine)
                #expect(
                    allowed.status == 0 && allowed.stderr.contains("although service app_web would lose"), "\(allowed)")
            }
        }
    }

    @Test func aDryRunFailsForAConfigThatCannotChange() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", "configs: {c: {name: c, content: a}}", on: engine)
            let dryRun = try await folder.stack(
                "deploy", "configs: {c: {name: c, content: b}}", "--dry-run", on: engine)
            #expect(dryRun.status == 1 && dryRun.stdout.contains("would be refused"), "\(dryRun)")
        }
    }

    private static let writers: [(String, String, Bool)] = [
        ("image: \"mysql:9\", command: mysqld --fast", "/other", true), ("image: mariadb", "/d", true),
        ("image: mysql, command: sh -c 'exec mysqld'", "/d", true), ("image: mysql", "/d", true),
        ("image: mysql, command: mysqld, deploy: {mode: replicated-job}", "/d", true),
        ("image: mysql, command: tidy, deploy: {mode: replicated-job}", "/d", false),
        ("image: \"mysql:11\", command: mariadbd", "/d", true), ("image: other, environment: [A=1]", "/other", true),
        ("image: mysql, command: worker", "/d", false), ("image: backup", "/source", false),
    ]

    @Test(arguments: writers)
    func onlyAPossibleRenamingIsRefused(settings: String, target: String, isRefused: Bool) async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let db = "image: mysql, command: mysqld, environment: [A=1], volumes: [\"d:/d\"]"
            // The short `monitor` spares each case the watch of a first start.
            let first = "{volumes: {d: {}}, services: {db: {\(db), deploy: {update_config: {monitor: 1ms}}}}}"
            let second = "{volumes: {d: {}}, services: {new: {\(settings), volumes: [\"d:\(target)\"]}}}"
            _ = try await folder.stack("deploy", first, on: engine)
            var added = try await folder.stack("deploy", second, on: engine)
            #expect(added.status == (isRefused ? 1 : 0), "\(added)")
            if isRefused { added = try await folder.stack("deploy", second, "--allow-shared-volumes", on: engine) }
            #expect(added.status == 0 && added.stderr.contains("both write to volume app_d"), "\(added)")
        }
    }

    @Test func anyServiceMayReplaceOneThatLeftTheSameFile() throws {
        let text =
            "services: {a: {image: a, volumes: [\"/d:/d\"], command: node}, b: {image: a, volumes: [\"/d:/d\"], command: npm}}"
        let writers = try plan([text]).services.map { VolumeWriter(Docker.ServiceSpec($0.spec), of: "/d") }
        let verdicts = [true, false].map {
            SecondWriter.verdict(for: writers[0], beside: writers[1], .leftOut(isNextVersion: $0))
        }
        #expect(verdicts == [.isRefused, .warns])
    }

    private static let groups: [(String, [String?])] = [
        ("a: {I, volumes: ['x:/x']}, b: {I, volumes: ['x:/x']}", [nil, nil]),
        (
            "a: {I, volumes: ['x:/x']}, b: {I, volumes: ['/y:/y']}, c: {I, volumes: ['x:/x', '/y/z:/z:ro']}",
            ["a", "a", "a"]
        ),
        (
            "a: {I, volumes: ['x:/x']}, b: {I, volumes: ['/y:/y:ro']}, c: {I, volumes: ['x:/x', '/y:/y:ro']}",
            ["a", nil, "a"]
        ),
        (
            "a: {I, volumes: ['x:/x']}, b: {I, volumes: ['x:/x'], deploy: {placement: {constraints: [node.role==worker]}}}",
            ["a", "a"]
        ),
    ]

    @Test(arguments: groups)
    func groupsAreLabelledIfTheSchedulerCannotSeeThem(services: String, names: [String?]) throws {
        var plan = try plan(["{volumes: {x: {}}, services: {\(services.replacing("I", with: "image: a"))}}"])
        plan.labelGroups()
        let groups = plan.services.map { SharingGroup(labels: $0.spec.labels) }
        #expect(groups.map { $0?.name } == names)
        let constraints = plan.services.flatMap(\.spec.task.placement.constraints)
        for case let group? in groups { #expect(group.constraints == constraints) }
    }

    @Test func aBindThatAnotherServiceMayCreateIsWaitedFor() throws {
        let text = """
            services:
              outer: {image: a, volumes: ["./d:/d"]}
              inner: {image: a, volumes: ["./d/e:/e"]}
              absolute: {image: a, volumes: ["/mnt/f:/f"]}
            """
        #expect(MissingBindWatch(of: try plan([text]).services).services == ["app_outer"])
    }

    private static let sharers: [(String, Bool)] = [
        ("a: {USE}", false), ("a: {USE, deploy: {replicas: 2}}", false), ("a: {USE}, b: {USE}", true),
        ("a: {USE, deploy: {replicas: 2, placement: {preferences: [{spread: node.labels.zone}]}}}", true),
        ("a: {USE, deploy: {replicas: 2}}, b: {USE}", false),
        ("a: {USE, deploy: {replicas: 2}}, b: {USE, deploy: {placement: {constraints: [node.role==worker]}}}", true),
        ("a: {USE, x-sticky: false, deploy: {replicas: 2}}", false),
        ("a: {USE, deploy: {mode: global}}", false), ("a: {USE, x-sticky: true, deploy: {replicas: 2}}", false),
        ("a: {USE}, b: {USE, x-affinity: {with: [a]}}", false), ("a: {USE}, b: {USE, deploy: {replicas: 0}}", false),
    ]

    @Test(arguments: sharers)
    func volumesThatMaySplitAreFound(services: String, maySplit: Bool) throws {
        let text = "{volumes: {d: {}}, services: {\(services.replacing("USE", with: "image: a, volumes: [\"d:/d\"]"))}}"
        let found = SharedVolume.all(in: try plan([text]).services.map(\.spec))
        #expect(found.map(\.name) == (maySplit ? ["app_d"] : []))
    }
}
