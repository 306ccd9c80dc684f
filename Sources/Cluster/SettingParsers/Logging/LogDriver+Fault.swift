public import ClusterModel

extension LogDriver {
    /// The default driver.
    public static let standard = "json-file"

    /// A driver or option that is invalid or would have no effect.
    public struct Fault: Error, Hashable, Sendable {
        /// Nil if the error concerns the driver itself.
        public var option: String?
        /// Describes the error and the valid alternatives.
        public var text: String

        init(option: String? = nil, _ text: String) {
            self.option = option
            self.text = text
        }
    }

    public var isKnown: Bool {
        ["json-file", "local", "journald", "syslog", "gelf", "fluentd", "none"].contains(name)
    }

    public var ignoredOptions: [Fault] { LogSettings(stored: self).ignored }

    /// Nil if the settings are accepted. Among several unknown options, the first in alphabetical order is reported.
    public var fault: Fault? {
        do throws(Fault) {
            _ = try LogSettings(self)
            return nil
        } catch { return error }
    }
}
