import ClusterModel
package import Compose
package import SwarmClient

/// The managers' warnings about the services of one deployment. Pure.
///
/// A full subnet denies virtual IPs to many services at once, so those warnings are held back and grouped.
struct ServiceWarnings {
    /// The names of the services, by warning.
    private var services: [String: [String]] = [:]

    /// - Returns: the warnings to print now.
    mutating func add(_ warnings: [DaemonWarning], of service: String) -> [String] {
        var others: [String] = []
        for warning in warnings {
            if warning.cause == .noVirtualIP {
                services[warning.text, default: []].append(service)
            } else {
                others.append(warning.text)
            }
        }
        return others
    }

    /// One line for each warning that was held back: `300 services (a, b, c and 297 more): for now, …`.
    var grouped: [String] {
        services.sorted { $0.key < $1.key }.map { (warning: String, names: [String]) -> String in
            let shown = names.prefix(CommandLimits.namedServices).joined(separator: ", ")
            guard names.count > 1 else { return "service \(shown): \(warning)" }
            let more = names.count - CommandLimits.namedServices
            let rest = more > 0 ? " and \(more) more" : ""
            return "\(names.count) services (\(shown)\(rest)): \(warning)"
        }
    }
}

extension CommandOutput {
    package func warn(of warnings: [ComposeWarning]) { WarningSummary.lines(warnings).forEach(warning) }
}
