import ClusterModel
import NodeExchange

/// The page for routes whose stack is in maintenance.
///
/// It has a backend of its own, so that its answers count as no errors of the service, and do not wake it.
extension ProxyConfiguration {
    private static let maintenancePage = """
        <!doctype html>
        <html lang="en">
        <meta name="viewport" content="width=device-width">
        <meta name="color-scheme" content="light dark">
        <title>Down for maintenance</title>
        <body style="font-family: system-ui, sans-serif; text-align: center; margin: 20vh 1em">
        <h1>Down for maintenance</h1>
        <p>This site will be back soon.</p>
        """

    /// Adds the frontend's rules, which must precede its other choices of a backend.
    mutating func addMaintenanceChoice() {
        for route in plan.routes {
            guard let maintenance = route.maintenance else { continue }
            let allowed = file("\(route.service).maintenance.list", maintenance.allowed)
            add(
                "use_backend \(route.backend).maintenance if { var(txn.backend) -m str \(route.backend) } "
                    + "!{ \(client) -m ip -f \(allowed) }")
        }
    }

    mutating func addMaintenanceBackends() {
        for route in plan.routes {
            guard let own = route.maintenance?.page else { continue }
            let page = own.isEmpty ? plan.door.settings.pages[503] ?? Self.maintenancePage : own
            // `file` ends the text with a newline. Unlike with `lf-file`, HAProxy expands nothing in it.
            let text =
                page.utf8.last == UInt8(ascii: "\n") ? String(decoding: page.utf8.dropLast(), as: UTF8.self) : page
            let path = file("\(route.service).maintenance.html", [text])
            section("backend \(route.backend).maintenance")
            add(
                "http-request return status 503 content-type \"text/html; charset=utf-8\" file \(path) "
                    + "hdr cache-control no-store hdr retry-after \(ProxyLimits.maintenanceRetrySeconds)")
        }
    }
}
