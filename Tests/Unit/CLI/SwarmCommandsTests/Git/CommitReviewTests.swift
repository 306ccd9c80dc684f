import Archives
import ClusterModel
import Compose
import DockerSchema
import NIOCore
import SourceSchema
import SwarmClient
import Testing

@testable import GitDeploying
@testable import StackClient

/// The decisions before a commit is deployed: whether it is held, whether it changes anything, and what it keeps.
@Suite struct CommitReviewTests {
    /// - Parameter files: by name; `.env` also has the variables of the compose file.
    private func plan(_ settings: String, _ files: [String: String] = [:], top: String = "") throws -> StackPlan {
        var loader = ComposeLoader(stack: "shop", environment: [:], folder: "/checkout") { path in
            guard let text = files[String(path.dropFirst("/checkout/".count))] else { throw UnreadableFile.isMissing }
            return Array(text.utf8)
        }
        loader.checkout = "/checkout"
        try loader.addEnvironment(beside: "compose.yml")
        let text = "services: {web: {image: a, \(settings)}}\n\(top)"
        return try loader.load([ComposeFile(name: "compose.yml", bytes: Array(text.utf8))])
    }

    private func specs(_ plan: StackPlan) -> [Docker.ServiceSpec] { plan.services.map { Docker.ServiceSpec($0.spec) } }

    private func inputs(of plan: StackPlan, dotEnv: Set<String> = ["PW", "COMPOSE_PROFILES"]) -> KnownInputs {
        KnownInputs(of: plan, dotEnv: dotEnv)
    }

    /// - Parameter isTakeover: whether `old` was deployed by hand, and not by a commit.
    private func losses(_ old: StackPlan, _ new: StackPlan, isTakeover: Bool) -> [DeploymentLoss] {
        let last =
            isTakeover
            ? LastDeployment(.beforeFirstCommit, inputs: nil)
            : LastDeployment(.commit, inputs: inputs(of: old), services: specs(old))
        let values = LostValues(plan: new, running: specs(old), last: last, procedures: old.services.map(\.procedure))
        let binds = zip(new.services, specs(old)).flatMap { service, running in
            ReplacedBinds.all(of: service, running).map { ReplacedBinds.loss(of: $0, in: service) }
        }
        return values.all.filter(\.stops).map(\.loss) + binds
    }

    // MARK: Holding

    @Test(arguments: [
        ("environment: {A: '${PW}'}", true), ("environment: ['A=$PW']", true), ("environment: [PW]", true),
        ("environment: {A: 'db://u:${PW}@h'}", true), ("command: 'serve --password ${PW}'", true),
        ("healthcheck: {test: 'ping -a ${PW}'}", true), ("labels: ['key=${PW}']", true), ("user: '${PW}'", true),
        ("volumes: ['/srv/${PW}/db:/db']", true), ("environment: {A: '${PW:-}'}", true),
        ("environment: {A: '${PW:-changeme}'}", true), ("env_file: [{path: .env, required: false}]", false),
        ("command: 'a --pw=${PW:-changeme} b'", true), ("x-pre-deploy: [a, '${PW:-changeme}']", true),
        ("x-pre-deploy: {command: a, environment: {A: 'u:${PW}'}}", true), ("x-pre-deploy: 'a ${PW}'", true),
    ])
    func aMissingVariableHoldsATakeoverAndLaterOnlyIfEncrypted(settings: String, isNamed: Bool) throws {
        let (old, new) = (try plan(settings, [".env": "PW=hunter2"]), try plan(settings))
        let found = losses(old, new, isTakeover: true)
        #expect(found.count == 1 && !found.failure.message.contains("hunter2"))
        #expect(losses(old, new, isTakeover: false).isEmpty)
        var encrypted = old
        encrypted.clearVariables = []
        #expect(losses(encrypted, new, isTakeover: false).isEmpty != isNamed)
        #expect(losses(new, new, isTakeover: true).isEmpty && losses(new, old, isTakeover: false).isEmpty)
    }

    @Test(arguments: ["env_file: .env", "environment: {A: '${PW}'}", "environment: [PW]"])
    func aDollarInAPasswordHoldsWithoutShowingItsEnd(settings: String) throws {
        let found = losses(
            try plan(settings, [".env": "PW=former"]), try plan(settings, [".env": "PW=new$tail"]), isTakeover: false)
        #expect(found.count == 1 && !found.failure.message.contains("tail"))
    }

    @Test(arguments: [
        ("environment: {A: a}", "environment: {A: ''}"), ("environment: {A: a}", "environment: {}"),
        ("environment: {A: a}", "environment: {A: a, B: '${NEVER}'}"), ("command: a", "command: 'a ${NEVER}'"),
        ("environment: {A: a}", "environment: {A: 'a ${NEVER}'}"),
        ("environment: {A: '-x 1 ${NEVER}'}", "environment: {A: '-x 2 ${NEVER}'}"),
        ("environment: {A: a}", "env_file: [{path: never.env, required: false}]"),
        ("command: 'a ${NEVER} --verbose'", "command: 'a ${NEVER}'"),
        ("volumes: ['./data:/data']", "volumes: ['./data:/data:ro']"),
        ("volumes: ['./data:/data:ro']", "volumes: ['./data:/data']"),
    ])
    func aChangeThatTheCommitSpellsOutIsNotHeld(old: String, new: String) throws {
        #expect(losses(try plan(old), try plan(new), isTakeover: false) == [])
    }

    @Test func aValueGivenByHandHoldsUnlessItsVariableWasRemovedOnPurpose() throws {
        let (commit, byHand) = (try plan("environment: {A: '${PW}'}"), try plan("environment: {A: mended}"))
        var losses = LostValues(
            plan: commit, running: specs(byHand),
            last: LastDeployment(.commit, inputs: inputs(of: commit), services: specs(commit)))
        #expect(losses.all.map(\.loss.summary) == ["environment.A of service shop_web would become empty"])
        losses.last.inputs = KnownInputs(entries: ["PW"])
        #expect(losses.all == [])
    }

    @Test(arguments: ["environment: {A: '${PW:-changeme}'}", "profiles: [prod]"])
    func aRemovedDotEnvHoldsAndARemovedLineDoesNot(settings: String) throws {
        let (old, new) = (try plan(settings, [".env": "PW=hunter2\nCOMPOSE_PROFILES=prod"]), try plan(settings))
        #expect(losses(old, new, isTakeover: true).count == 1)
        var later = LostValues(
            plan: new, running: specs(old), last: LastDeployment(.commit, inputs: inputs(of: old), services: specs(old))
        )
        #expect(later.all == [])
        later.last.hasDotEnv = false
        #expect(later.all.map(\.stops) == [true])
        later.last.inputs = inputs(of: old, dotEnv: ["OTHER"])
        #expect(later.all == [])
        later.last.inputs = inputs(of: old, dotEnv: [KnownInputs.anyVariable])
        #expect(later.all.count == 1)
    }

    @Test(arguments: ["environment: {A: '${PW:-changeme}'}", "hostname: '${PW:-changeme}'"])
    func aLineThatLeavesAnEncryptedDotEnvHoldsDespiteItsDefault(settings: String) throws {
        var (old, new) = (try plan(settings, [".env": "PW=hunter2"]), try plan(settings, [".env": "OTHER=1"]))
        #expect(losses(old, new, isTakeover: false).isEmpty)
        old.clearVariables = []
        #expect(losses(old, new, isTakeover: false).count == 1)
        new = try plan(settings, [".env": "PW="])
        #expect(losses(old, new, isTakeover: false).isEmpty)
    }

    @Test(arguments: [(".env", "environment: [URL]"), ("web.env", "env_file: web.env")])
    func aDeletedLineThatAnotherLineUsesIsNotHeld(file: String, settings: String) throws {
        let others = (0..<500).map { "A_VARIABLE_\($0)=1\n" }.joined()
        let old = try plan(settings, [file: others + "PART=b\nURL=a/$PART"])
        #expect(losses(old, try plan(settings, [file: "URL=a/$PART"]), isTakeover: false).isEmpty)
        #expect(losses(old, try plan(settings, [file: "URL=a/$PART$NEVER"]), isTakeover: false).count == 1)
    }

    /// Version 0.5.0 has stored no inputs, and 0.6.0 not which of them were encrypted.
    @Test(arguments: [nil, ["has .env *"], ["has .env PW", "has .env sops_mac"]] as [[String]?])
    func afterAnUpgradeTheRunningServiceTellsWhetherAValueWasClear(inputs: [String]?) throws {
        let old = specs(try plan("environment: [PW]", [".env": "PW=hunter2"]))
        let clear = LostValues(
            plan: try plan("environment: [PW]"), running: old,
            last: LastDeployment(.commit, inputs: inputs.map(KnownInputs.init(entries:)), services: old))
        var (encrypted, followed) = (clear, clear)
        encrypted.running[0].Labels = [StackLabels.encrypted: "environment.PW"]
        followed.last.variables = ["OTHER": "hunter2"]
        let holds: [Bool] = [clear, encrypted, followed].flatMap { $0.all.map(\.stops) }
        #expect(holds == [false, true, true])
    }

    @Test func aWrittenBindAndACutSecretHold() throws {
        let bind = try plan("volumes: ['./data:/data']")
        #expect(losses(bind, bind, isTakeover: true).count == 1)
        let top = "secrets: {key: {content: 'pw=${PW}'}}"
        let old = try plan("secrets: [key]", [".env": "PW=1"], top: top)
        var running = specs(old)
        running[0].TaskTemplate?.ContainerSpec?.Secrets = [Docker.SecretReference(SecretName: old.secrets[0].name)]
        var cut = LostValues(
            plan: try plan("secrets: [key]", top: top), running: running,
            last: LastDeployment(.commit, inputs: inputs(of: old)))
        #expect(cut.all.map(\.loss.summary) == ["secret key would be cut"])
        #expect(cut.all.map(\.stops) == [true])
        cut.last.services = running
        #expect(cut.all.map(\.stops) == [false])
    }

    // MARK: Commits that change nothing

    @Test func eachInputOfTheStackChangesTheDigest() throws {
        func digest(_ plan: StackPlan, object: String = "1") -> String? {
            let entry = CommitTree.Entry(mode: "040000", object: object, sizeBytes: 0, path: "www")
            return CommitDigest.of(plan, builds: ["a": object]) { _ in [entry] }
        }
        let (bind, build) = (try plan("volumes: ['./www:/w:ro']"), try plan("build: ."))
        let plans = [
            try plan("init: true"), try plan("environment: [A=1]"), try plan("x-pre-deploy: [migrate]"), bind, build,
            try plan("networks: {default: {aliases: [b]}}"), try plan("volumes: ['./www:/v:ro']"),
            try plan("configs: [c]", top: "configs: {c: {content: a, name: c}}"),
            try plan("configs: [c]", top: "configs: {c: {content: b, name: c}}"),
        ]
        let all = plans.map { digest($0) } + [digest(bind, object: "2"), digest(build, object: "2")]
        #expect(Set(all.compactMap { $0 }).count == all.count)
        #expect(digest(try plan("\n\n  init:   true", top: "# A comment")) == all[0])
        #expect(CommitDigest.of(build, builds: [:]) { _ in [] } == nil)
    }

    // MARK: Only a Dockerfile

    @Test func settingsGivenByHandLastAndThoseOfACommitEndWithIt() throws {
        var first = try plan("environment: [GONE=1, MOVED=1, OWN=1]")
        DockerfileService.add(["FOLLOW": "1", CommitFiles.timeoutVariable: "9m"], to: &first)
        var running = specs(first)[0]
        running.Mode?.Replicated?.Replicas = 3
        running.TaskTemplate?.ContainerSpec?.Env = ["FOLLOW=1", "GONE=1", "HAND=1", "MOVED=2", "OWN=1"]
        running.TaskTemplate?.ContainerSpec?.Secrets = [
            Docker.SecretReference(File: Docker.FileTarget(Name: "key", Mode: 0o400), SecretName: "shop_key")
        ]
        var next = try plan("environment: [OWN=2]")
        DockerfileService.add(["FOLLOW": "2"], to: &next)
        DockerfileService.keepSettings(of: running, committed: specs(first)[0], in: &next)
        #expect(next.services[0].spec.task.container.environment == ["FOLLOW=2", "HAND=1", "MOVED=2", "OWN=2"])
        #expect(next.services[0].secrets == [FileUse(name: "shop_key", target: "key", mode: 0o400)])
        #expect(next.secrets.map(\.source) == [.external] && next.services[0].spec.mode == .replicated(3))
    }

    @Test func aMendTakesBackTheVariablesOfTheCommitThatItSupersedes() throws {
        var (good, bad, mend) = (
            try plan("environment: [A=1]"), try plan("environment: [A=2, B=2]"), try plan("init: true")
        )
        DockerfileService.add([:], to: &good)
        DockerfileService.add([:], to: &bad)
        DockerfileService.keepSettings(of: specs(bad)[0], committed: specs(good)[0], isUnfinished: true, in: &mend)
        #expect(mend.services[0].spec.task.container.environment == [])
    }

    // MARK: Shipped files

    @Test func onlyChangedFilesGetANewTimeAndNeverAnEarlierOne() throws {
        func shipped(_ files: [String: String], after former: ShippedImage?, now: Int64) throws -> ShippedImage {
            var bytes: [UInt8] = []
            for (name, text) in files.sorted(by: { $0.key < $1.key }) {
                let size = Int64(text.utf8.count)
                bytes += TarEntry(path: name, kind: .file, sizeBytes: size).header + Array(text.utf8)
                bytes += [UInt8](repeating: 0, count: TarEntry.padding(size))
            }
            var times = ShippedTimes()
            if let former { try times.add(ByteBuffer(bytes: former.layer.bytes)) }
            return try times.applied(to: ShippedImage(layer: bytes + TarEntry.end, content: nil), now: now)
        }
        func times(_ image: ShippedImage) throws -> [Int64] {
            var reader = TarReader()
            return try reader.add(ByteBuffer(bytes: image.layer.bytes)).compactMap { part in
                if case .entry(let entry) = part { entry.modified } else { nil }
            }
        }
        let long = String(repeating: "b", count: 200)
        let first = try shipped(["a": "1", long: "1"], after: nil, now: 100)
        let second = try shipped(["a": "2", long: "1", "c": ""], after: first, now: 200)
        #expect(try times(second) == [200, 100, 200])
        #expect(try times(shipped(["a": "1", long: "1"], after: second, now: 150)) == [201, 100])
    }
}
