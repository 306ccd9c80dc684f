public import ClusterModel

/// A node's default log driver and options, like `log-driver` and `log-opts` in Docker's `daemon.json`.
public struct LogDefaults: Hashable, Sendable {
    /// The limit for a log without a configured size, so that one verbose container cannot fill the node's disk.
    private static let limit = ["max-size": "20m", "max-file": "5"]

    private let configured: LogDriver

    public init() { configured = LogDriver(name: LogDriver.standard) }

    /// - Throws: ``LogDriver/Fault`` for a setting that would have no effect.
    public init(driver name: String?, options: [String: String]) throws(LogDriver.Fault) {
        configured = LogDriver(name: name ?? LogDriver.standard, options: options)
        if let fault = configured.fault ?? configured.ignoredOptions.first { throw fault }
    }

    public var driverName: String { configured.name }

    /// Returns a container's effective settings. If it uses the node's driver, the node's options fill in those that it
    /// does not set.
    ///
    /// - Parameter name: nil if the container specifies no driver.
    public func driver(named name: String?, options: [String: String]) -> LogDriver {
        var driver = LogDriver(name: name ?? configured.name, options: options)
        if driver.name == configured.name { driver.options.merge(configured.options) { own, _ in own } }
        // `max-file` alone is no limit without `max-size`.
        if driver.name == LogDriver.standard, driver.options["max-size", default: ""].isEmpty {
            driver.options.merge(LogDefaults.limit) { own, limit in own.isEmpty ? limit : own }
        }
        return driver
    }
}
