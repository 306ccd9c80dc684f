import ClusterModel
import Compose
import DockerSchema
import Dockerfile
import Testing

@testable import GitDeploying
@testable import StackClient

@Suite struct CommitPlanTests {
    private func plan(_ text: String, stack: String = "shop") throws -> StackPlan {
        try plan(ComposeFile(name: "compose.yml", bytes: Array(text.utf8)), stack: stack)
    }

    private func plan(_ file: ComposeFile, stack: String = "shop") throws -> StackPlan {
        try ComposeLoader(stack: stack, environment: [:], folder: "/checkout") { _ in Array("A=1\n".utf8) }.load([file])
    }

    private func tree(_ files: [String: String]) throws -> CommitTree {
        let lines = files.sorted { $0.key < $1.key }.map { "100644 blob \($0.value)      12\t\($0.key)\0" }
        return try CommitTree(listing: Array(lines.joined().utf8))
    }

    private func refusal(_ body: () throws -> Void) -> String {
        do { try body() } catch { return "\(error)" }
        return ""
    }

    // MARK: The commit

    @Test(arguments: [
        ("a/b/c.yml", "a/b/compose.preview.yml z/compose.preview.yml", "a/b/compose.preview.yml"),
        ("./a//c.yml", "a/compose.preview.yaml", "a/compose.preview.yaml"),
        ("a/c.yml", "compose.preview.yml", "compose.preview.yml"),
        ("a/c.yml", "a/compose.preview.yml compose.preview.yml", "compose.preview.yml a/compose.preview.yml"),
        ("c.yml a/c.yml a/d.yml", "a/compose.preview.yml", "a/compose.preview.yml"),
        ("a/c.yml ./a/compose.preview.yml", "a/compose.preview.yml", ""),
    ])
    func aPreviewFindsItsFilesBesideTheComposeFiles(given: String, present: String, added: String) throws {
        func list(_ text: String) -> [String] { text.split(separator: " ").map(String.init) }
        let files = try tree(Dictionary(uniqueKeysWithValues: list(present).map { ($0, "a") }))
        for isPreview in [true, false] {
            let names = try CommitFiles.find(in: files, given: list(given), dotEnv: [], isPreview: isPreview).names
            #expect(names == list(given) + (isPreview ? list(added) : []))
        }
    }

    @Test func largeCommitsAndSubmodulesAreRefused() {
        let half = "100644 blob a \(CommitLimits.checkoutBytes / 2)\tf\0"
        func fault(_ listing: String) -> String { refusal { _ = try CommitTree(listing: Array(listing.utf8)) } }
        #expect(fault(half + half).isEmpty)
        #expect(fault(half + half + "100644 blob a 1\tg\0").contains("limit of 512 MiB"))
        #expect(fault("100644 blob a \(Int.max)\tf\0").contains("limit of 512 MiB"))
        #expect(fault("160000 commit a       -\tvendor/theme\0").contains("not fetched: vendor/theme"))
        #expect(fault("100644 blob a     BAD\tf\0").contains("incomplete"))
    }

    @Test func composeFilesAreChosenInOrder() throws {
        let all = try tree([
            "Dockerfile": "a", "compose.yml": "b", "docker-compose.yml": "c", "compose.preview.yml": "d",
        ])
        func names(_ tree: CommitTree, _ given: [String]? = nil, _ env: String = "", preview: Bool = false) throws
            -> [String]
        {
            try CommitFiles.find(in: tree, given: given, dotEnv: Array(env.utf8), isPreview: preview).names
        }
        #expect(try names(all) == ["compose.yml"])
        #expect(try names(all, preview: true) == ["compose.yml", "compose.preview.yml"])
        #expect(try names(all, nil, "A=1\r\nexport COMPOSE_FILE=\"a b.yml:c.yml\" # two\r\n") == ["a b.yml", "c.yml"])
        for env in [
            "\u{feff}COMPOSE_FILE=a b.yml", "COMPOSE_FILE = a b.yml\r", "no line\nCOMPOSE_FILE: a b.yml",
            "N=b\nCOMPOSE_FILE=a ${N}.yml", "COMPOSE_FILE=a b.yml\nHELP='set\nCOMPOSE_FILE=x.yml\n'",
        ] {
            #expect(try names(all, nil, env) == ["a b.yml"], "\(env)")
        }
        #expect(try names(all, ["x.yml"], "COMPOSE_FILE=a.yml") == ["x.yml"])
        #expect(try names(try tree(["Dockerfile": "a"])).isEmpty)
        #expect(refusal { _ = try names(try tree(["README": "a"])) }.contains("neither a compose.yml nor a Dockerfile"))
    }

    @Test func aCommitMayAskForMoreTime() throws {
        let name = "SWARM_DEPLOY_TIMEOUT"
        #expect(try CommitFiles.timeout(variables: [:], dotEnv: Array("A=1".utf8)) == nil)
        #expect(try CommitFiles.timeout(variables: [:], dotEnv: Array("\(name)=20m".utf8)) == .seconds(1200))
        #expect(try CommitFiles.timeout(variables: [name: "1m"], dotEnv: Array("\(name)=20m".utf8)) == .seconds(60))
        for text in ["0", "26m", "soon", "ENC[AES256_GCM,data:x]"] {
            #expect(
                refusal { _ = try CommitFiles.timeout(variables: [:], dotEnv: Array("\(name)=\(text)".utf8)) }.contains(
                    name))
        }
    }

    @Test func aShortTimeoutDoesNotCutTheRollback() {
        let timeouts: [Duration?] = [nil, .seconds(10), .seconds(1200)]
        let limits = timeouts.map { DeploymentPolicy.commit(timeout: $0, returningTo: nil).rollbackWait.limit }
        #expect(limits == [.seconds(300), .seconds(300), .seconds(1200)])
    }

    @Test func aDockerfileIsOneService() throws {
        let host = CommitFiles.host(of: "My_Shop", allowed: ["*-x.test", "*.apps.test"])
        #expect(host?.description == "my-shop.apps.test")
        #expect(CommitFiles.host(of: "shop", allowed: ["*.apps.test", "shop.test"])?.description == "shop.test")
        let service = try #require(
            try plan(CommitFiles.generated(host: host, hasDotEnv: true)).services.first)
        #expect(service.spec.name == "shop_web" && service.build != nil)
        #expect(service.spec.update.order == .startFirst && service.spec.httpRoutes.first?.hosts.first == host)
        #expect(service.spec.task.container.environment == ["A=1"])
    }

    // MARK: Builds

    @Test func onlyTheInputsOfABuildCount() throws {
        let build = try #require(try plan("services: {web: {build: web}}").services[0].build)
        func digest(_ changes: [String: String], _ build: BuildDefinition, text: String = "FROM a") throws -> String {
            let files = try tree(["web/app": "1", "web/notes": "1", "webs/app": "1"].merging(changes) { $1 })
            let context = CommitBuilds.Context(entries: files.entries(below: "web"), rules: try IgnoreRules("notes"))
            return CommitBuilds.digest(of: build, dockerfile: text, contexts: ["": context])
        }
        var (moved, other) = (build, build)
        moved.context = "/elsewhere/web"
        other.arguments = ["A": "1"]
        let base = try digest([:], build)
        #expect(try digest(["web/notes": "2", "webs/app": "2"], moved) == base)
        let changed = [
            try digest(["web/app": "2"], build), try digest(["web/new": "1"], build), try digest([:], other),
            try digest([:], build, text: "FROM b"),
        ]
        #expect(Set(changed + [base]).count == 5)
    }

    @Test func anUnchangedImageIsKeptForAllItsServices() throws {
        var plan = try plan(
            """
            services:
              api: {build: api, image: "postgres:16"}
              web: {build: web, image: "team/web:1"}
              worker: {image: "team/web:1", x-pre-deploy: {image: "team/web:1", command: [migrate]}}
            """)
        CommitBuilds.nameImages(in: &plan)
        func deployed(_ key: String, _ digest: String) -> Docker.ServiceSpec {
            let task = TaskSpec(container: ContainerSpec(image: "shop/\(key):latest@sha256:1"))
            let stamp = CommitBuilds.stamp(inputs: digest, image: task.container.image)
            return Docker.ServiceSpec(
                ServiceSpec(name: "shop_\(key)", labels: [CommitBuilds.label: stamp], task: task))
        }
        CommitBuilds.reuseImages(
            in: &plan, digests: ["shop/api:latest": "new", "shop/web:latest": "same"],
            deployed: [deployed("api", "old"), deployed("web", "same")])
        let kept = "shop/web:latest@sha256:1"
        #expect(plan.services.map(\.spec.task.container.image) == ["shop/api:latest", kept, kept])
        #expect(plan.services.map { $0.build != nil } == [true, false, false])
        CommitBuilds.finish(&plan)
        #expect(plan.services[2].preDeploy?.image == kept)
    }

    @Test func servicesWithOneImageNameKeepTheirOwnBuilds() throws {
        var plan = try plan(
            """
            services:
              a: {image: app, build: api}
              b: {image: app, build: web, x-pre-deploy: {image: app, command: [migrate]}}
              c: {image: app, build: {context: web}}
              d: {image: app}
            """)
        CommitBuilds.nameImages(in: &plan)
        #expect(plan.services.map(\.spec.task.container.image) == ["a", "b", "b", "a"].map { "shop/\($0):latest" })
        #expect(plan.services.map { $0.build?.context.suffix(3) } == ["api", "web", "web", "api"])
        #expect(plan.services[1].preDeploy?.image == "shop/b:latest")
        let warnings = plan.warnings.map(\.description).filter { $0.contains("different builds") }
        #expect(warnings.count == 1 && warnings[0].contains("service d gets that of a"), "\(warnings)")
    }

    @Test func anImageThatWasReplacedByHandIsBuiltAgain() throws {
        var fresh = try plan("services: {web: {build: web}}")
        CommitBuilds.nameImages(in: &fresh)
        func next(over deployed: [ServiceSpec]) -> StackPlan {
            var next = fresh
            CommitBuilds.reuseImages(
                in: &next, digests: ["shop/web:latest": "same"], deployed: deployed.map { Docker.ServiceSpec($0) })
            return next
        }
        var first = next(over: [])
        first.services[0].spec.task.container.image = "shop/web:latest@sha256:1"
        CommitBuilds.finish(&first)
        var running = first.services[0].spec
        var second = next(over: [running])
        #expect(second.services[0].build == nil)
        CommitBuilds.finish(&second)
        #expect(second.services[0].spec.labels == running.labels)
        running.task.container.image = "shop/web:latest@sha256:2"
        #expect(next(over: [running]).services[0].build != nil)
    }

    @Test func aDockerfileAloneRemovesNoServiceOrVolume() throws {
        func fault(over text: String) throws -> String {
            let deployed = try plan(text).services.map { Docker.ServiceSpec($0.spec) }
            return refusal { try CommitFiles.checkOnlyService(replacing: deployed, of: "shop") }
        }
        #expect(try fault(over: "services: {web: {image: a, volumes: [/cache]}}").isEmpty)
        #expect(try fault(over: "services: {web: {image: a}, db: {image: a}}").contains("lose service shop_db:"))
        let stateful = "{services: {web: {image: a, volumes: ['data:/data']}}, volumes: {data: {}}}"
        #expect(try fault(over: stateful).contains("lose volume shop_data:"))
    }

    // MARK: Previews

    @Test func aPreviewSharesNothingWithProduction() throws {
        let text = """
            services:
              admin: {image: a, x-http: admin.shop.test, x-sleep: 1h}
              api: {image: a, x-http: {host: www.shop.test, path: /api}}
              db:
                image: a
                ports: ["5432:5432"]
                volumes: [data:/a, named:/b, outer:/c, nfs:/d, /srv/data:/e, /etc/localtime:/etc/localtime, ./conf:/f]
                secrets: [own, outer]
                networks: {back: {ipv4_address: 10.9.0.9}, proxy: {}}
              nightly: {image: a, x-schedule: "0 3 * * *"}
              web:
                image: a
                deploy: {replicas: 5}
                x-http: {host: [shop.test, www.shop.test], redirect_from: old.test, certificate: outer}
            networks:
              back: {name: shop_back, internal: true, ipam: {config: [{subnet: 10.9.0.0/24}]}}
              proxy: {external: true}
            volumes:
              data: {x-backup: /mnt/backup, x-standby: 1m}
              named: {name: shop_named}
              outer: {external: true}
              nfs: {driver_opts: {type: nfs, o: addr=10.0.0.1, device: ":/data"}}
            secrets:
              own: {name: shop_own, content: x}
              outer: {external: true}
            """
        let preview = try PreviewRules(try plan(text, stack: "p"), host: "x.p.test").plan
        #expect(preview.services.map(\.key) == ["admin", "api", "db", "web"])
        let specs = preview.services.map(\.spec)
        #expect(specs.flatMap(\.httpClaims).map(\.description) == ["admin-x.p.test", "x.p.test/api", "x.p.test"])
        #expect(specs.map { $0.labels[Sleep.label] } == ["1h", "15m", nil, "15m"])
        #expect(specs.allSatisfy { $0.ports.isEmpty && $0.mode == .replicated(1) })
        #expect(specs.flatMap(\.httpRoutes).flatMap(\.secrets).isEmpty)
        let db = preview.services[2]
        let mounts = db.spec.task.container.mounts
        let plain = VolumeDefinition(labels: [StackLabels.namespace: "p", "com.docker.stack.preview": "p"])
        let volumes = ["p_data", "p_shop_named", "p_outer", "p_nfs"].map {
            Mount.Source.volume(name: $0, copiesImageContent: true, definition: plain)
        }
        #expect(mounts.prefix(4).map(\.source) == volumes)
        #expect(mounts.dropFirst(4).map(\.target) == ["/etc/localtime", "/f"])
        #expect(db.secrets.map(\.name) == ["p_shop_own"] && preview.secrets.map(\.name) == ["p_shop_own"])
        #expect(
            Set(db.networks.map(\.network)) == ["p_shop_back", "p_proxy"]
                && db.networks.allSatisfy { $0.address == nil })
        var back = NetworkSpec(name: "p_shop_back", labels: [StackLabels.namespace: "p"])
        back.isInternal = true
        #expect(preview.networks.map(\.name) == ["p_default", "p_proxy", "p_shop_back"])
        #expect(
            preview.networks.last == .created(back) && preview.externalVolumes.isEmpty && preview.volumeMoves.isEmpty)
    }

    @Test func aPreviewNeverLosesItsLogin() throws {
        let plan = try plan(
            "{services: {web: {image: a, x-http: {host: a.test, auth: users}}}, secrets: {users: {external: true}}}")
        let preview = try PreviewRules(plan, host: "x.test").plan
        #expect(preview.services[0].spec.httpRoutes.map(\.auth) == ["users"] && preview.secrets.isEmpty)
    }

    @Test func aPreviewMountsOnlyTheExternalSecretsThatAreShared() throws {
        let plan = try plan(
            "{services: {web: {image: a, secrets: [mail, db]}}, secrets: {mail: {external: true}, db: {external: true}}}"
        )
        let preview = try PreviewRules(plan, host: "x.test", sharedSecrets: ["mail"]).plan
        #expect(preview.services[0].secrets.map(\.name) == ["mail"] && preview.secrets.map(\.name) == ["mail"])
    }
}
