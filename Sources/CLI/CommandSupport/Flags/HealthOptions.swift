import ArgumentParser
package import DockerSchema
import SwarmClient

package struct HealthOptions: ParsableArguments {
    @Option(help: "Command that checks health; exit code 0 means healthy") var healthCmd: String?
    @Option(help: "Time between health checks (default: 30s)") var healthInterval: String?
    @Option(help: "Time limit for a health check (default: 30s)") var healthTimeout: String?
    @Option(help: "Time after the start in which failed checks do not count (default: 0s)") var healthStartPeriod:
        String?
    @Option(help: "Time between health checks in the start period (default: 5s)") var healthStartInterval: String?
    @Option(
        help: "Consecutive failures after which a container is unhealthy (default: 3)",
        transform: { try FlagValue.integer($0, as: Int.self) }) var healthRetries: Int?
    @Flag(help: "Disable the image's health check") var noHealthcheck = false

    package init() {}

    package func applied(to current: Docker.HealthConfig?) throws -> Docker.HealthConfig? {
        var check = current ?? Docker.HealthConfig()
        if noHealthcheck {
            guard healthCmd == nil else {
                throw CommandFailure("--no-healthcheck and --health-cmd cannot be used together")
            }
            check.Test = ["NONE"]
            return check
        }
        if let healthCmd { check.Test = healthCmd.isEmpty ? [] : ["CMD-SHELL", healthCmd] }
        check.Interval = try healthInterval.map(FlagValue.duration) ?? check.Interval
        check.Timeout = try healthTimeout.map(FlagValue.duration) ?? check.Timeout
        check.StartPeriod = try healthStartPeriod.map(FlagValue.duration) ?? check.StartPeriod
        check.StartInterval = try healthStartInterval.map(FlagValue.duration) ?? check.StartInterval
        check.Retries = healthRetries ?? check.Retries
        return check == Docker.HealthConfig() ? nil : check
    }
}
