import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import Primitives
import SwarmClient

/// The options for a service's canary and sleep, which are stored in its labels.
struct TrafficOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp("Try each new version with this share of the requests, such as 10%", valueName: "share"),
        transform: FlagValue.absolute)
    var canary: String?
    @Option(
        help: ArgumentHelp(
            "A request header whose value always or never decides instead of the share", valueName: "name"))
    var canaryHeader: String?
    @Option(
        help: ArgumentHelp(
            "How long the canary is tested, or manual for `service promote` (default: 5m)", valueName: "duration"))
    var canaryPromoteAfter: String?
    @Option(
        help: ArgumentHelp(
            "By how much its share of failed requests may exceed the old tasks' (default: 1%)", valueName: "share"))
    var canaryMaxErrors: String?
    @Option(
        help: ArgumentHelp("How many times as long as the old tasks it may take (default: 2x)", valueName: "factor"))
    var canaryMaxLatency: String?
    @Option(
        help: ArgumentHelp(
            "Stop the tasks after this time without requests; the next one starts them", valueName: "duration"))
    var sleepAfter: String?

    private var canarySettings: [(key: CanaryRule.Key, value: String?)] {
        [
            (.share, canary), (.header, canaryHeader), (.promoteAfter, canaryPromoteAfter),
            (.maxErrors, canaryMaxErrors), (.maxLatency, canaryMaxLatency),
        ]
    }

    var setsCanary: Bool { canarySettings.contains { $0.value != nil } }

    /// An empty value removes the setting.
    func apply(to spec: inout Docker.ServiceSpec) {
        for (key, value) in canarySettings { spec.setLabel(key.label, to: value) }
        spec.setLabel(Sleep.label, to: sleepAfter)
    }
}
