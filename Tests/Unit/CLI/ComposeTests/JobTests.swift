import ClusterModel
import Compose
import Testing

@Suite struct JobTests {
    @Test func jobModesAreRead() throws {
        let job = try web("deploy: {mode: replicated-job, replicas: 3, rollback_config: {parallelism: 1}}")
        #expect(job.spec.mode == .replicatedJob(completions: 3, concurrent: 3))
        #expect(job.spec.task.restart.condition == .onFailure)
        #expect(job.spec.rollback == UpdateConfig())
        let global = try web("deploy: {mode: global-job, restart_policy: {condition: none}}")
        #expect(global.spec.mode == .globalJob)
        #expect(global.spec.task.restart.condition == RestartCondition.none)
        let plan = try load(webFile("deploy:\n  mode: global-job\n  rollback_config: {parallelism: 1}"))
        #expect(
            plan.warnings.map(\.description) == [
                "compose.yml:6: services.web.deploy.rollback_config is ignored: jobs start again when they change"
            ])
    }

    @Test func aScheduleBecomesLabelsAndMakesAJob() throws {
        let short = try web("x-schedule: 0 3 * * *\ndeploy: {labels: {a: b}}").spec
        #expect(short.mode == .replicatedJob(completions: 1, concurrent: 1))
        #expect(short.labels["swarm.job.schedule"] == "0 3 * * *" && short.labels["a"] == "b")
        let long = try web(
            "x-schedule: {cron: '@daily', timezone: Europe/Berlin, concurrency: replace, history: 3}\ndeploy: {mode: global-job}"
        ).spec
        #expect(long.mode == .globalJob)
        let schedule = try #require(long.schedule)
        #expect(schedule.times.text == "@daily" && schedule.timeZone == "Europe/Berlin")
        #expect(schedule.concurrency == .replace && schedule.history == 3)
    }

    @Test(arguments: [
        ("init: true", 2), ("restart: unless-stopped", 2), ("deploy: {restart_policy: {delay: 1s}}", 2),
        ("restart: 'no'", 0), ("restart: on-failure:7", 7), ("deploy: {restart_policy: {max_attempts: 0}}", 0),
    ])
    func attemptsAreLimitedUnlessTheyAreStated(line: String, restarts: Int) throws {
        let job = try web("x-schedule: '@daily'\n" + line)
        #expect(job.spec.task.restart.maxAttempts == UInt64(restarts))
        #expect(try web("x-schedule: '@daily'\nx-swarm-defaults: false").spec.task.restart.maxAttempts == 0)
    }

    @Test(arguments: [
        (
            "x-schedule: often",
            "compose.yml:4:17: services.web.x-schedule: the label swarm.job.schedule: \"often\" is not a schedule"
        ),
        (
            "x-schedule: {cron: '@daily', zone: UTC}",
            "compose.yml:4:34: services.web.x-schedule.zone is not one of cron, timezone, concurrency, timeout, history"
        ),
        (
            "x-schedule: '@daily'\ndeploy: {mode: replicated}",
            "compose.yml:4:5: services.web.x-schedule is only for jobs: set deploy.mode to replicated-job or global-job"
        ),
        (
            "deploy: {mode: global-job, update_config: {parallelism: 1}}",
            "compose.yml:4:32: services.web.deploy.update_config: not supported for jobs"
        ),
    ])
    func invalidJobSettingsAreRejectedWithTheirPosition(lines: String, message: String) {
        #expect(fault(webFile(lines)).hasPrefix(message), "\(fault(webFile(lines)))")
    }
}
