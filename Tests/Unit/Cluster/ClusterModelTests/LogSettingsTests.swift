import ClusterModel
import SettingParsers
import Testing

@Suite struct LogSettingsTests {
    private func fault(_ driver: String, _ options: [String: String] = [:]) -> String? {
        LogDriver(name: driver, options: options).fault?.text
    }

    @Test(arguments: [
        ("json-file", ["max-size": "10m", "max-file": "3", "labels": "a,b", "tag": "{{ .Name }}/{{.ID}}"]),
        ("local", ["mode": "non-blocking", "max-buffer-size": "4m"]), ("none", [:]),
        ("journald", ["env-regex": "^SITE"]),
        ("none", ["max-size": "1m"]),
        (
            "syslog",
            ["syslog-address": "tcp+tls://logs.example:6514", "syslog-format": "rfc5424", "syslog-facility": "local3"]
        ),
        ("gelf", ["gelf-address": "udp://[2001:db8::1]:12201", "gelf-compression-level": "9"]),
        ("fluentd", ["fluentd-address": "collector", "fluentd-async": "true"]),
        (
            "fluentd",
            [
                "fluentd-async": "true", "fluentd-async-reconnect-interval": "500ms", "fluentd-write-timeout": "3s",
                "fluentd-read-timeout": "0",
            ]
        ),
        ("fluentd", ["fluentd-address": "unix:///run/fluent.sock", "cache-max-size": "1m"]),
    ])
    func supportedDriversAndOptionsAreAccepted(driver: String, options: [String: String]) {
        #expect(fault(driver, options) == nil)
    }

    @Test(arguments: [
        ("gelf", [:], "the log option gelf-address \"\" is not of the form"),
        (
            "gelf", ["gelf-address": "tcp://h:1", "gelf-compression-type": "gzip"],
            "\"gelf-compression-type\" is not supported"
        ),
        ("syslog", ["syslog-facility": "24"], "is not a facility"),
        ("json-file", ["tag": "{{.Nome}}"], "{{.Nome}}"),
        ("json-file", ["labels-regex": "("], "is not a regular expression"),
        ("awslogs", [:], "\"awslogs\" is not supported"),
    ])
    func invalidSettingsAreRejectedWithTheReason(driver: String, options: [String: String], text: String) throws {
        let found = try #require(fault(driver, options))
        #expect(found.contains(text))
    }

    @Test func attributesAreTheSelectedLabelsAndEnvironmentVariables() throws {
        let settings = try LogSettings(
            LogDriver(name: "journald", options: ["labels": "tier", "labels-regex": "^com\\.", "env": "SITE"]))
        let chosen = settings.attributes.chosen(
            labels: ["tier": "front", "com.x": "1", "x.com.": "2"], environment: ["SITE=a=b", "HOME=/"])
        #expect(chosen == ["tier": "front", "com.x": "1", "SITE": "a=b"])
    }

    /// The driver was stored by a version that did not validate drivers.
    @Test func anUnknownStoredDriverFallsBackToAFileAndKeepsMaxSize() {
        let settings = LogSettings(stored: LogDriver(name: "splunk", options: ["max-size": "2k", "splunk-url": "x"]))
        #expect(settings.destination == .file && settings.rotation.maximumBytes == 2048)
    }
}
