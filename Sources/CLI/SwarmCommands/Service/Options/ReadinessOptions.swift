import ArgumentParser
import ClusterModel
import CommandSupport
import SettingParsers
import SwarmClient

/// The options of a service's readiness probe, which is stored in its labels.
struct ReadinessOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "A task is ready when it answers this HTTP request: PORT/PATH, such as 8080/ready", valueName: "port/path"))
    var readinessHttp: String?
    @Option(help: ArgumentHelp("Header of the HTTP request; repeatable", valueName: "name: value"))
    var readinessHeader: [String] = []
    @Option(help: ArgumentHelp("HTTP status codes that mean ready (default: 200-399)", valueName: "status,…"))
    var readinessStatus: String?
    @Option(help: ArgumentHelp("A task is ready when this TCP port accepts connections", valueName: "port"))
    var readinessTcp: String?
    @Option(help: "A task is ready when this command exits with 0 in its container") var readinessCmd: String?
    @Option(help: "Time between probes (default: 5s)") var readinessInterval: String?
    @Option(help: "Time limit for a probe (default: 3s)") var readinessTimeout: String?
    @Option(
        help: "Consecutive failures after which a task is no longer ready (default: 3)", transform: FlagValue.absolute)
    var readinessRetries: String?
    @Option(help: "Time for a new task to listen and become ready; after that, its update fails (default: 10m)")
    var readinessStartPeriod: String?
    @Flag(help: "Remove the probe: tasks are ready as soon as they run") var noReadiness = false

    func applied(to current: [String: String]?) throws -> [String: String]? {
        var given: [Readiness.Label: String] = [:]
        given[.http] = readinessHttp
        if !readinessHeader.isEmpty { given[.headers] = TextList.text(of: readinessHeader) }
        given[.statuses] = readinessStatus
        given[.tcp] = readinessTcp
        given[.command] = readinessCmd
        given[.interval] = readinessInterval
        given[.timeout] = readinessTimeout
        given[.retries] = readinessRetries
        given[.startPeriod] = readinessStartPeriod
        if noReadiness {
            guard given.isEmpty else {
                throw CommandFailure("--no-readiness cannot be used with other --readiness options")
            }
            return current?.filter { !Readiness.isLabel($0.key) }
        }
        if given.isEmpty { return current }
        var labels = current ?? [:]
        // A new probe replaces the previous one, including its headers and status codes. The timing and retries stay.
        if Readiness.Label.probes.contains(where: { given[$0] != nil }) {
            for label in Readiness.Label.probes + [.headers, .statuses] { labels[label.rawValue] = nil }
        }
        for (label, text) in given { labels[label.rawValue] = text }
        return labels
    }
}
