import ClusterModel
import ClusterState
import Compose
import DockerSchema
import EngineFakes
import SourceSchema
import Testing

@testable import Dashboard
@testable import StackClient
@testable import SwarmClient

/// Stacks that are edited, previewed and deployed in the dashboard.
@Suite struct DashboardStackTests {
    /// The editor then writes its text from the running services.
    private static let bare = "--keep-files=false"
    private static let small = """
        services:
          web: {image: "web:1", environment: {A: 1}, ports: ["8080:80"], deploy: {replicas: 2}}
        """
    private static let large = """
        services:
          web:
            image: web:1
            entrypoint: [/bin/sh, -c]
            command: ['echo "$$HOME": yes', "", "true"]
            environment: {A: 1, EMPTY: "", LINES: "a\\nb", PRICE: $$5}
            healthcheck: {test: exit 0, interval: 90s, retries: 2}
            stop_grace_period: 1500ms
            post_start: [{command: [touch, /up], user: "7"}]
            ports: ["8080:80", "53:53/udp", "81", {target: 82, published: 8082, mode: host}]
            volumes:
            - data:/data
            - theirs:/theirs:ro,nocopy
            - /srv/www:/www:ro
            - /cache
            - {type: bind, source: /mnt, target: /mnt, bind: {propagation: rslave}}
            tmpfs: ["/tmp:size=64M,mode=700", "/work:exec,uid=7"]
            networks: {default: {}, back: {aliases: [www]}}
            secrets: [{source: key, uid: "7", mode: 0400}]
            configs: [conf]
            depends_on: [db]
            labels: {replicas: "007"}
            user: "7:8"
            init: true
            oom_score_adj: -5
            dns: [10.0.0.53]
            extra_hosts: ["api:10.7.0.1", "six:fd00::1"]
            cap_add: [NET_ADMIN]
            sysctls: {net.core.somaxconn: 1024}
            ulimits: {nofile: {soft: 100, hard: 200}}
            security_opt: [no-new-privileges, "seccomp=unconfined"]
            devices: ["/dev/null:/dev/nothing:r"]
            ipc: none
            shm_size: 65M
            memswap_limit: 128M
            logging: {driver: json-file, options: {max-size: 1m}}
            deploy:
              labels: {team: shop}
              placement: {constraints: [node.role == manager], preferences: [{spread: node.labels.zone}]}
              resources: {limits: {cpus: 1.25, memory: 64M, pids: 50}, reservations: {cpus: 0.05, memory: 10000001}}
              restart_policy: {condition: on-failure, delay: 0s, max_attempts: 3}
              update_config: {parallelism: 0, order: start-first, failure_action: rollback, max_failure_ratio: 0.5}
          db:
            image: web:1
            networks: {back: {ipv4_address: 10.9.0.9}}
            volumes: ["files:/files"]
            x-readiness: {tcp: 5432}
            deploy: {endpoint_mode: vip}
          agent: {image: "web:1", network_mode: host, deploy: {mode: global}}
          nightly: {image: "web:1", x-schedule: "0 3 * * *"}
        networks:
          back:
            internal: true
            labels: {zone: b}
            driver_opts: {com.docker.network.driver.mtu: 1300}
            ipam: {config: [{subnet: 10.9.0.0/24}]}
        volumes:
          data: {name: app_.data, labels: {kind: cache}}
          theirs: {external: true}
          files: {name: files, x-standby: 30s}
        secrets:
          key: {content: hush-hush}
        configs:
          conf: {content: port 80}
        """

    private func client(_ engine: FakeEngine) throws -> EngineClient {
        try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
    }

    private func previewed(_ text: String, prune: Bool? = nil, _ client: EngineClient) async throws
        -> StackDraft
    {
        var draft = StackDraft(name: "app", compose: text, prune: prune)
        draft.seen = try await client.preview(draft).seen
        return draft
    }

    private func lines(_ stream: AsyncThrowingStream<[UInt8], any Error>) async throws -> [JSONValue] {
        var lines: [JSONValue] = []
        for try await line in stream { lines.append(try DockerJSON.decode(JSONValue.self, from: line)) }
        return lines
    }

    private func refusal(_ body: () async throws -> Void) async -> String {
        do { try await body() } catch { return CommandFailure.text(of: error) }
        return "no refusal"
    }

    private func names(_ engine: FakeEngine) async throws -> [String] {
        try await engine.cluster.tables().services.sorted.map(\.spec.name).sorted()
    }

    @Test func `The editor keeps decrypted values without showing them`() async throws {
        let text = """
            services:
              web:
                image: "web:1"
                command: [serve, --key=hunter3]
                environment: {A: 1, DB: "hunter2 $$x"}
                deploy: {labels: {swarm.stack.encrypted: "command,environment.DB"}}
            """
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            #expect(try await ComposeFolder().stack("deploy", text, "--detach", Self.bare, on: engine).status == 0)
            let shown = try await client.stackSource("app").compose
            #expect(!shown.contains("hunter") && shown.contains("DB=${ENCRYPTED_web_DB:?}"), "\(shown)")
            #expect(try await client.preview(StackDraft(name: "app", compose: shown)).isSame)
            _ = try await lines(
                try await client.deploy(try await previewed(shown.replacing("A=1", with: "A=2"), client)))
            let container = try await engine.cluster.tables().service(named: "app_web")?.spec.task.container
            #expect(container?.environment == ["A=2", "DB=hunter2 $x"])
            #expect(container?.arguments == ["serve", "--key=hunter3"])
            let kept = try await client.stackSource("app").compose
            #expect(try await client.preview(StackDraft(name: "app", compose: kept)).isSame)
            #expect(try await !String(describing: client.keptFiles(ofStack: "app")).contains("hunter"))
            let other = await refusal { _ = try await client.preview(StackDraft(name: "other", compose: shown)) }
            #expect(other.contains("ENCRYPTED_web"), "\(other)")
        }
    }

    @Test func `The editor names stored variables, and deploys their present values`() async throws {
        let text = #"services: {web: {image: "web:1", environment: [PW, "URL=db://$$u:${PW}@db"]}}"#
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            _ = try await client.changeVariables(ofStack: "app", setting: ["PW": "hunter2"])
            #expect(try await ComposeFolder().stack("deploy", text, "--detach", Self.bare, on: engine).status == 0)
            _ = try await client.changeVariables(ofStack: "app", setting: ["PW": "hunter3 $x"])
            let shown = try await client.stackSource("app").compose
            let preview = try await client.preview(StackDraft(name: "app", compose: shown)).text
            #expect(!(shown + preview).contains("hunter") && shown.contains("URL=db://$$u:${PW?}@db"), "\(shown)")
            _ = try await lines(try await client.deploy(try await previewed(shown, client)))
            let container = try await engine.cluster.tables().service(named: "app_web")?.spec.task.container
            #expect(container?.environment == ["PW=hunter3 $x", "URL=db://$u:hunter3 $x@db"])
        }
    }

    @Test func `A draft is previewed as by stack diff, deployed, and edited`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            let preview = try await client.preview(StackDraft(name: "app", compose: Self.small + "\nmodels: {}"))
            let diff = try await ComposeFolder().stack("diff", Self.small, "--resolve-image", "changed", on: engine)
            #expect(preview.text == "WARNING: compose.yml:3: models is not supported and ignored\n" + diff.stdout)
            #expect(!preview.isSame)
            #expect(preview.command == "swarmctl stack deploy -c compose.yml --resolve-image changed app")
            #expect(try await names(engine) == [])

            let said = try await lines(try await client.deploy(try await previewed(Self.small, client)))
            #expect(said.contains(.object(["text": .string("Creating service app_web")])), "\(said)")
            #expect(said.last == .object(["done": .bool(true)]), "\(said)")
            let source = try await client.stackSource("app")
            #expect(source.compose == Self.small && source.notes == [], "\(source)")
            let edited = try await client.preview(
                StackDraft(name: "app", compose: source.compose.replacing("A: 1", with: "A: 2")))
            #expect(edited.text.contains("environment.A   1 → 2"), "\(edited)")
        }
    }

    @Test func `A colleague's text is overwritten only after a question`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            _ = try await lines(try await client.deploy(try await previewed(Self.small, client)))
            let source = try await client.stackSource("app")
            var draft = StackDraft(name: "app", compose: "# mine\n" + source.compose, files: [:])
            draft.versions = source.version.map { [$0] }
            #expect(try await client.preview(draft).questions == [])
            _ = try await lines(try await client.deploy(try await previewed("# theirs\n" + Self.small, client)))
            let preview = try await client.preview(draft)
            #expect(preview.text.contains("-# theirs\n+# mine\n"), "\(preview)")
            draft.seen = preview.seen
            #expect(await refusal { _ = try await client.deploy(draft) }.contains("since this edit began"))
            draft.accepted = preview.questions
            _ = try await lines(try await client.deploy(draft))
            #expect(try await client.stackSource("app").compose == draft.compose)
        }
    }

    @Test func `A relative folder of a browser's text is a volume, and no file is shipped`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            let text = #"services: {web: {image: "web:1", volumes: ["./data:/data"]}}"#
            #expect(try await client.preview(StackDraft(name: "app", compose: text)).text.contains("app_folder.data"))
            let file = text.replacing(":/data", with: ":/data:ro")
            #expect(await refusal { _ = try await previewed(file, client) }.contains("cannot be shipped"))
            let outside = file.replacing("./data", with: "../etc/passwd")
            #expect(await refusal { _ = try await previewed(outside, client) }.contains("does not keep ../etc/passwd"))
            for key in [
                "env_file: /etc/passwd", "label_file: ../etc/passwd", "extends: {file: /etc/passwd, service: a}",
            ] {
                let reading = "services: {web: {image: 'web:1', \(key)}}"
                #expect(await refusal { _ = try await previewed(reading, client) }.contains("no such file"), "\(key)")
            }
        }
    }

    @Test func `A draft's variables are stored by its deployment only, and its .env stays editable`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            func environment() async throws -> [String]? {
                try await engine.cluster.tables().service(named: "app_web")?.spec.task.container.environment
            }
            let text = #"services: {web: {image: "web:1", environment: ["A=${A}", "PW=${PW:?}"]}}"#
            var draft = StackDraft(name: "app", compose: text, files: [".env": "A=1\nPW=weak\n", "unused": "x"])
            draft.variables = ["PW": "hunter2 $x"]
            let preview = try await client.preview(draft)
            #expect(!(preview.text + preview.command).contains("hunter"), "\(preview)")
            #expect(try await client.variableList(ofStack: "app").Names == [])
            draft.seen = preview.seen
            var other = draft
            other.variables = ["PW": "unseen"]
            #expect(await refusal { _ = try await client.deploy(other) }.contains("changed since the preview"))
            _ = try await lines(try await client.deploy(draft))
            #expect(try await environment() == ["A=1", "PW=hunter2 $x"])

            let source = try await client.stackSource("app")
            #expect(source.files == draft.files && source.notes == [], "\(source)")
            var edit = StackDraft(name: "app", compose: text, files: [".env": "A=2\n"], removed: ["unused"])
            edit.versions = source.version.map { [$0] }
            edit.seen = try await client.preview(edit).seen
            _ = try await lines(try await client.deploy(edit))
            #expect(try await environment() == ["A=2", "PW=hunter2 $x"])
            #expect(try await client.stackSource("app").files == edit.files)
            edit.variables = ["PW": "another"]
            #expect(try await client.preview(edit).text.contains("replaces the stored value of PW"))
        }
    }

    @Test func `A draft takes no file that would replace another`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            let large = String(repeating: "x", count: DeploymentLimits.keptFileBytes)
            let faults: [([String: String], String)] = [
                (["./compose.yml": ""], "cannot be a file's name"), ([".": ""], "cannot be a file's name"),
                (["a": "", "a/b": ""], "both a file and a folder"), (["a": large], "keeps at most"),
            ]
            for (files, fault) in faults {
                let draft = StackDraft(name: "app", compose: Self.small, files: files)
                #expect(await refusal { _ = try await client.preview(draft) }.contains(fault), "\(files.keys)")
            }
            #expect(try await ComposeFolder().stack("deploy", Self.small, "--detach", on: engine).status == 0)
            var draft = StackDraft(name: "app", compose: Self.small, files: ["a": ""])
            #expect(await refusal { _ = try await client.preview(draft) }.contains("deployed from a folder"))
            draft.template = "wiki"
            #expect(await refusal { _ = try await client.preview(draft) }.contains("exists already"))
        }
    }

    @Test func `A template's ID is stored, outlasts an edit, and goes with a text that replaces it`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            func template(after draft: StackDraft) async throws -> String? {
                var confirmed: StackDraft = draft
                let preview: StackDraftPreview = try await client.preview(draft)
                confirmed.seen = preview.seen
                confirmed.accepted = preview.questions
                _ = try await lines(try await client.deploy(confirmed))
                return try await KeptStack("app", client).project.notes.template
            }
            let text: String = "services: {web: {image: 'web:1'}}"
            var draft: StackDraft = StackDraft(name: "app", compose: "# Wiki\n" + text)
            draft.template = "wiki"
            #expect(try await template(after: draft) == "wiki")
            var edit: StackDraft = StackDraft(name: "app", compose: text)
            edit.versions = try await client.stackSource("app").version.map { [$0] }
            #expect(try await template(after: edit) == "wiki")
            #expect(try await client.stackSource("app").compose == text)
            var replacement: StackDraft = StackDraft(name: "app", compose: "# Mine\n" + text)
            replacement.isRepeated = true
            #expect(try await template(after: replacement) == nil)
        }
    }

    @Test func `The text keeps the edition`() async throws {
        try await FakeEngine.serve { engine in
            let file = "x-swarm-edition: 2027\nservices: {web: {image: 'web:1', pids_limit: -1}}"
            let deployed = try await ComposeFolder().stack(
                "deploy", file, "--detach", Self.bare, on: engine)
            #expect(deployed.status == 0, "\(deployed)")
            let source = try await client(engine).stackSource("app")
            #expect(source.compose.hasPrefix("x-swarm-edition: ") && source.notes.count == 1, "\(source)")
        }
    }

    @Test func `The text of a deployed stack changes nothing and has no secret`() async throws {
        try await FakeEngine.serve { engine in
            let deployed = try await ComposeFolder().stack(
                "deploy", Self.large, "--detach", "--new-volumes", Self.bare, on: engine)
            #expect(deployed.status == 0, "\(deployed)")
            await engine.images.move("web:1", toDigestOf: "e")
            let source = try await client(engine).stackSource("app")
            let preview = try await client(engine).preview(StackDraft(name: "app", compose: source.compose))
            let lines = preview.text.split(separator: "\n")
            #expect(lines.first?.contains("volume theirs is external, but no node has it") == true, "\(preview)")
            #expect(
                preview.isSame && lines.dropFirst() == ["Nothing would change in stack app."], "\(preview) \(source)")
            #expect(source.notes.count == 1 && !source.compose.contains("hush-hush"), "\(source)")
            #expect(source.compose.contains("com.docker.network.driver.mtu: \"1300\""), "\(source)")
        }
    }

    @Test func `A setting that the text cannot express is noted`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            let file = #"services: {job: {image: "web:1", deploy: {mode: replicated-job, replicas: 4}}}"#
            #expect(try await ComposeFolder().stack("deploy", file, "--detach", Self.bare, on: engine).status == 0)
            let service = try await client.get(["services", "app_job"], as: Docker.Service.self)
            var spec = service.Spec
            spec.Mode?.ReplicatedJob?.MaxConcurrent = 2
            _ = try await client.updateService(service, to: spec)
            let notes = try await client.stackSource("app").notes
            #expect(
                notes.contains { $0.contains("updates service app_job (Mode.ReplicatedJob.MaxConcurrent)") }, "\(notes)"
            )
            #expect(await refusal { _ = try await client.stackSource("other") } == "stack other has no services")
        }
    }

    @Test func `The preview tells what an edited text no longer waits for`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            let file = """
                services:
                  migrate: {image: "web:1", deploy: {mode: replicated-job}}
                  web: {image: "web:1", depends_on: {migrate: {condition: service_completed_successfully}}}
                """
            #expect(try await ComposeFolder().stack("deploy", file, "--detach", Self.bare, on: engine).status == 0)
            func preview(_ text: String) async throws -> String {
                try await client.preview(StackDraft(name: "app", compose: text)).text
            }
            let source = try await client.stackSource("app").compose.replacing("web:1", with: "web:2")
            #expect(try await !preview(source).contains("waits only"))
            let edited = try await preview(source.replacing("service_completed_successfully", with: "service_started"))
            #expect(edited.contains("app_web waits only for the start of app_migrate: "), "\(edited)")
            #expect(
                edited.contains("No x-pre-deploy runs before the new image of: app_migrate, app_web\n"), "\(edited)")
            let complete = try await preview(file.replacing("\"web:1\"", with: "\"web:2\", x-pre-deploy: [up]"))
            #expect(!complete.contains("waits only") && !complete.contains("No x-pre-deploy"), "\(complete)")
        }
    }

    @Test func `The preview warns of a new tag before the old digest`() async throws {
        try await FakeEngine.serve { engine in
            let image = "web:1@sha256:" + String(repeating: "e", count: 64)
            let file = "services: {web: {image: \"\(image)\"}}"
            #expect(try await ComposeFolder().stack("deploy", file, "--detach", Self.bare, on: engine).status == 0)
            for (old, warns) in [("web:1", true), (image, false)] {
                let draft = StackDraft(name: "app", compose: file.replacing(old, with: "web:2"))
                let text = try await client(engine).preview(draft).text
                #expect(text.contains("app_web keeps running the same image") == warns, "\(text)")
            }
        }
    }

    @Test func `Only what was previewed is deployed`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            #expect(try await ComposeFolder().stack("deploy", Self.small, "--detach", on: engine).status == 0)
            let draft = try await previewed(Self.small.replacing("A: 1", with: "A: 2"), client)
            var (unseen, edited, pruning) = (draft, draft, draft)
            unseen.seen = nil
            edited.compose += "\n  more: {image: \"web:1\"}"
            pruning.prune = true
            #expect(await refusal { _ = try await client.deploy(unseen) }.contains("preview the changes first"))
            for other in [edited, pruning] {
                #expect(await refusal { _ = try await client.deploy(other) }.contains("changed since the preview"))
            }
            #expect(try await CommandLineTool.swarmctl("service", "scale", "-d", "app_web=3", on: engine).status == 0)
            #expect(await refusal { _ = try await client.deploy(draft) }.contains("changed since the preview"))
            #expect(
                try await engine.cluster.tables().service(named: "app_web")?.spec.task.container.environment == ["A=1"])
        }
    }

    @Test func `A service that the text lacks is removed only on request`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            let both = Self.small + "\n  old: {image: \"web:1\"}"
            #expect(try await ComposeFolder().stack("deploy", both, "--detach", on: engine).status == 0)
            let preview = try await client.preview(StackDraft(name: "app", compose: Self.small))
            #expect(preview.text.contains("but kept without --prune: service app_old\n"), "\(preview)")
            _ = try await lines(try await client.deploy(try await previewed(Self.small, client)))
            #expect(try await names(engine) == ["app_old", "app_web"])
            _ = try await lines(try await client.deploy(try await previewed(Self.small, prune: true, client)))
            #expect(try await names(engine) == ["app_web"])
        }
    }

    @Test(.timeLimit(.minutes(5))) func `A deployment continues after its reader has gone`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            let draft = try await previewed(Self.small, client)
            let (gate, opener) = AsyncStream.makeStream(of: Void.self)
            await engine.cluster.before(creating: "app_default") { for await _ in gate {} }
            let stream = try await client.deploy(draft)
            let reader = Task { for try await _ in stream {} }
            reader.cancel()
            _ = await reader.result
            opener.finish()
            while try await names(engine) != ["app_web"] { try await Task.sleep(for: .milliseconds(20)) }
        }
    }

    @Test func `A failed deployment ends with its problem`() async throws {
        try await FakeEngine.serve { engine in
            let client = try client(engine)
            await engine.cluster.failTasks(with: "no table", of: "migrate:1")
            let file = #"services: {web: {image: "web:1", x-pre-deploy: {command: up, image: "migrate:1"}}}"#
            let said = try await lines(try await client.deploy(try await previewed(file, client)))
            #expect(said.last?["problem"] != nil && !said.contains { $0["done"] != nil }, "\(said)")
        }
    }

    @Test func `A new backup repository is refused`() async throws {
        try await FakeEngine.serve { engine in
            let file = """
                services: {db: {image: "web:1", volumes: ["data:/data"]}}
                volumes: {data: {x-backup: /mnt/backup}}
                """
            let message = await refusal { _ = try await previewed(file, try client(engine)) }
            #expect(message.contains("swarmctl volume repository add"), "\(message)")
        }
    }
}

@Suite struct KeptValuesTests {
    @Test func `The variables of a hook are kept too`() {
        var (procedure, hook) = (ServiceProcedure(service: "app_web"), ServiceProcedure.Hook())
        (hook.command, hook.environment) = (["migrate"], ["ADMIN=hunter2", "EMPTY="])
        procedure.hook = hook
        let kept = KeptValues(of: "app", StackObjects(), procedures: [procedure])
        #expect(kept.procedures[0].hook?.environment == ["ADMIN=${ENCRYPTED_web_hook_ADMIN:?}", "EMPTY="])
        #expect(
            kept.procedures[0].hook?.command == ["migrate"] && kept.variables == ["ENCRYPTED_web_hook_ADMIN": "hunter2"]
        )
    }
}
