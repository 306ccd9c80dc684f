import ClusterModel
import SettingParsers
import Testing

@Suite struct LogDefaultsTests {
    private func options(
        _ node: [String: String] = [:], driver: String? = nil, of own: [String: String] = [:], named name: String? = nil
    ) throws -> [String: String] {
        try LogDefaults(driver: driver, options: node).driver(named: name, options: own).options
    }

    @Test func logSizeIsLimitedByDefault() throws {
        let limit = ["max-size": "20m", "max-file": "5"]
        #expect(try options() == limit && LogDefaults().driver(named: nil, options: [:]).options == limit)
        #expect(try options(named: "json-file") == limit)
        #expect(try options(["tag": "x"]) == limit.merging(["tag": "x"]) { $1 })
        #expect(try options(driver: "syslog", named: "json-file") == limit)
        // An explicit size is used as given, without the default file count.
        #expect(try options(of: ["max-size": "10m"]) == ["max-size": "10m"])
        // A file count alone sets no limit, nor does an empty size from an unset variable.
        #expect(try options(of: ["max-file": "3"]) == ["max-size": "20m", "max-file": "3"])
        #expect(try options(of: ["max-size": ""]) == limit)
        #expect(try options(["max-size": "-1"]) == ["max-size": "-1"])
        let unlimited = LogDriver(name: "json-file", options: ["max-size": "-1"])
        #expect(try LogSettings(unlimited).rotation.maximumBytes == 0)
    }

    /// As in Docker.
    @Test func theNodesOptionsApplyOnlyToItsDefaultDriver() throws {
        let node = ["max-size": "1m", "max-file": "3"]
        #expect(try options(node) == node)
        #expect(try options(node, of: ["max-size": "2m"]) == ["max-size": "2m", "max-file": "3"])
        #expect(try options(node, named: "local") == [:])
        let syslog = ["syslog-address": "udp://192.0.2.9:514"]
        let all = try LogDefaults(driver: "syslog", options: syslog).driver(named: nil, options: ["tag": "x"])
        #expect(all == LogDriver(name: "syslog", options: syslog.merging(["tag": "x"]) { $1 }))
    }

    @Test func anUnsupportedDriverOrInvalidOptionIsRejected() {
        #expect(throws: LogDriver.Fault.self) { try LogDefaults(driver: "awslogs", options: [:]) }
        #expect(throws: LogDriver.Fault.self) { try LogDefaults(driver: nil, options: ["max-size": "-2"]) }
    }
}
