import ClusterModel
import Compose
import Testing

/// Compose keys outside `deploy`, which `docker stack deploy` rejects or ignores.
@Suite struct OlderKeyTests {
    @Test func limitsOfAServiceAreThoseOfItsTasks() throws {
        let spec = try web(
            "scale: 3\ncpus: 0.5\nmem_limit: 64m\nmem_reservation: 32M\npids_limit: 20\nexpose: [80]\nattach: false"
        ).spec
        #expect(spec.mode == .replicated(3))
        #expect(spec.task.limits == ResourceLimits(nanoCPUs: 500_000_000, memoryBytes: 64 << 20, pids: 20))
        #expect(spec.task.reservations.memoryBytes == 32 << 20)
        #expect(try web("pids_limit: -1").spec.task.limits.pids == 0)
        #expect(try web("cpu_count: 2").spec.task.limits.nanoCPUs == 2_000_000_000)
        #expect(try web("cpu_count: 2\ncpu_percent: 25").spec.task.limits.nanoCPUs == 500_000_000)
        let job = try web("scale: 3\ndeploy: {mode: replicated-job}").spec
        #expect(job.mode == .replicatedJob(completions: 3, concurrent: 3))
        // Empty values, as unset variables produce them.
        let bare = try web("scale: ''\ncpus: ''\nmem_limit: ''\npids_limit: ''").spec
        #expect(bare.mode == .replicated(1) && bare.task.limits == ResourceLimits())
    }

    @Test(arguments: [
        (
            "scale: 3\ndeploy: {replicas: 2}",
            "compose.yml:4: services.web.scale is ignored: services.web.deploy.replicas is 2"
        ),
        (
            "scale: 3\ndeploy: {mode: global}",
            "compose.yml:4: services.web.scale is ignored: services.web.deploy.mode says how many tasks there are"
        ),
        (
            "mem_limit: 1g\ndeploy: {resources: {limits: {memory: 2g}}}",
            "compose.yml:4: services.web.mem_limit is ignored: services.web.deploy.resources.limits.memory is 2g"
        ),
        (
            "cpu_percent: 25",
            "compose.yml:4: services.web.cpu_percent is ignored: it is a percentage of cpu_count, which is missing"
        ),
        ("cpus: 2\ncpu_count: 1", "compose.yml:5: services.web.cpu_count is ignored: services.web.cpus is 2"),
        ("build: .", ""),
        (
            "build: {args: 1}",
            "compose.yml:4: services.web.build.args must be a list, not text; the image web:1 is not built"
        ),
        (
            "pull_policy: never",
            "compose.yml:4: services.web.pull_policy never is not supported: nodes pull images that they do not have"
        ),
        ("scale: 2\ndeploy: {replicas: 2}", ""), ("pull_policy: missing", ""),
    ])
    func overriddenOrUnsupportedServiceKeysCauseAWarning(lines: String, warning: String) throws {
        #expect(try warnings(webFile(lines)) == (warning.isEmpty ? [] : [warning]))
    }

    @Test func deploySettingsWinOverScaleAndCpus() throws {
        let spec = try web("scale: 3\ncpus: 1\ndeploy: {replicas: 2, resources: {limits: {cpus: \"2\"}}}").spec
        #expect(spec.mode == .replicated(2) && spec.task.limits.nanoCPUs == 2_000_000_000)
    }

    @Test func anImageIsLookedUpWhereThePullPolicyAsks() throws {
        #expect(try web("pull_policy: always").looksUpImage)
        #expect(try !web("pull_policy: missing").looksUpImage && !web("").looksUpImage)
    }

    /// Docker's rule: each port of the range maps to the single container port.
    @Test func rangesArePublishedInBothForms() throws {
        let expected = (7000...7002).map { PortConfig(targetPort: 70, publishedPort: $0) }
        #expect(try web("ports: [{target: 70, published: \"7000-7002\"}]").spec.ports == expected)
        #expect(try web("ports: [\"7000-7002:70\"]").spec.ports == expected)
        #expect(
            fault(webFile("ports: [{target: 70, published: \"7002-7000\"}]")).contains(
                "ports[0].published must be a whole number from 0 to 65535, not \"7002-7000\""))
    }

    /// SwarmKit does not roll a rollback back.
    @Test func aRollbackThatFailsPauses() throws {
        let spec = try web(
            "deploy: {rollback_config: {failure_action: rollback}, update_config: {failure_action: rollback}}"
        )
        .spec
        #expect(spec.rollback.failureAction == .pause && spec.update.failureAction == .rollback)
    }

    @Test(arguments: [
        (
            "{type: cluster, source: web, target: /w}",
            "compose.yml:4:22: services.web.volumes[0].type cluster is not supported: bind, volume, tmpfs and image are"
        ),
        (
            "{type: disk, source: web, target: /w}",
            "compose.yml:4:22: services.web.volumes[0].type must be one of bind, volume, tmpfs, image, not \"disk\""
        ),
    ])
    func mountsThatTheNodesCannotMakeAreRefused(mount: String, message: String) {
        #expect(fault(webFile("volumes: [\(mount)]")) == message)
    }

    @Test func aFolderAsASecretIsBoundExceptInACommit() throws {
        var loader = ComposeLoader(stack: "app", environment: [:], folder: "/srv") { _ in throw UnreadableFile.isFolder
        }
        let files = composeFiles([webFile("secrets: [s, {source: s, target: /tls}]") + "\nsecrets: {s: {file: s}}"])
        let plan = try loader.load(files)
        let mounts = plan.services[0].spec.task.container.mounts
        #expect(mounts.map(\.target) == ["/run/secrets/s", "/tls"] && plan.secrets.isEmpty)
        #expect(mounts.allSatisfy { $0.readOnly && $0.boundPath == "/srv/s" })
        loader.checkout = "/srv"
        #expect(throws: ComposeError.self) { try loader.load(files) }
    }

    /// Unset variables leave such values.
    @Test(arguments: [
        "volumes: [{type: volume, source: '', target: /a}]", "deploy: {endpoint_mode: ''}", "ports: ['80:80/']",
    ])
    func anEmptyValueCountsAsAbsent(keys: String) throws {
        let network = "\nnetworks: {default: {ipam: {config: [{subnet: '', gateway: ''}]}}}"
        #expect(try load(webFile(keys) + network).warnings.isEmpty)
    }

    @Test func aHostMayHaveSeveralAddresses() throws {
        let plan = try load(webFile("extra_hosts: ['db=10.0.0.1,[::1]']"))
        #expect(plan.services[0].spec.task.container.hosts == ["10.0.0.1 db", "::1 db"])
    }

    /// Compose makes a relative device of a bound volume absolute.
    @Test func aBoundVolumesFolderIsRelativeToTheFile() throws {
        let volume = "volumes: {data: {driver_opts: {type: none, o: bind, device: ./data}}}"
        let mount = try web("volumes: [\"data:/data\"]", rest: volume).spec.task.container.mounts.first
        #expect(mount?.volume?.options["device"] == "/srv/stack/data")
    }
}
