public import ClusterModel
import Primitives

/// The validated form of a container's log driver and its options.
///
/// With every driver except `none`, lines are first written to a file on the node, from which `logs` reads them and
/// from which they are forwarded. An unreachable collector therefore blocks no container, and gets the lines later.
public struct LogSettings: Hashable, Sendable {
    public enum Destination: Hashable, Sendable {
        /// Only the local file.
        case file
        /// Output is discarded.
        case nowhere
        case syslog(SyslogSettings)
        case gelf(GELFSettings)
        case fluentd(FluentdSettings)
        case journald
    }

    public var destination: Destination
    public var rotation: LogRotation
    public var attributes: LogAttributes
    /// The options that Docker accepts, and that change nothing here.
    public private(set) var ignored: [LogDriver.Fault] = []

    /// - Parameter driver: nil means ``LogDriver/standard``.
    /// - Throws: ``LogDriver/Fault`` for an invalid or unknown setting.
    public init(_ driver: LogDriver?) throws(LogDriver.Fault) {
        let driver = driver ?? LogDriver(name: LogDriver.standard)
        var options = LogOptionReader(driver)
        switch driver.name {
        case "json-file":
            destination = .file
            rotation = try options.rotation(LogRotation(maximumBytes: 0, maximumFiles: 1), "")
        case "local":
            destination = .file
            rotation = try options.rotation(.bounded, "")
        case "none":
            destination = .nowhere
            rotation = .bounded
            attributes = LogAttributes()
            for name in driver.options.keys.sorted() { options.ignore(name, "the driver none keeps no lines") }
            ignored = options.ignored
            return
        case "syslog": (destination, rotation) = try (.syslog(SyslogSettings(&options)), options.cache())
        case "gelf": (destination, rotation) = try (.gelf(GELFSettings(&options)), options.cache())
        case "fluentd": (destination, rotation) = try (.fluentd(FluentdSettings(&options)), options.cache())
        case "journald": (destination, rotation) = try (.journald, options.cache())
        default:
            throw LogDriver.Fault(
                "the log driver \"\(driver.name)\" is not supported: json-file, local, journald, syslog, gelf, fluentd and "
                    + "none are")
        }
        attributes = try LogAttributes(&options)
        try options.delivery()
        try options.finish()
        ignored = options.ignored
    }

    /// Falls back to the local file for an invalid driver, because older versions stored drivers that they did not
    /// support.
    public init(stored driver: LogDriver?) {
        self = (try? LogSettings(driver)) ?? LogSettings(fileWith: LogRotation(driver))
    }

    private init(fileWith rotation: LogRotation) {
        destination = .file
        self.rotation = rotation
        attributes = LogAttributes()
    }
}

/// Records which options have been read, so that the remaining ones can be reported as unknown.
struct LogOptionReader {
    let driver: LogDriver
    private var known: Set<String> = []
    private(set) var ignored: [LogDriver.Fault] = []

    init(_ driver: LogDriver) { self.driver = driver }

    mutating func ignore(_ name: String, _ reason: String) {
        ignored.append(LogDriver.Fault(option: name, "the log option \(name) is not applied: \(reason)"))
    }

    mutating func text(_ name: String) -> String? {
        known.insert(name)
        return driver.options[name].flatMap { $0.isEmpty ? nil : $0 }
    }

    func fault(_ name: String, _ value: String, _ expected: String) -> LogDriver.Fault {
        LogDriver.Fault(option: name, "the log option \(name) \"\(value)\" is not \(expected)")
    }

    mutating func number(_ name: String, _ range: ClosedRange<Int>) throws(LogDriver.Fault) -> Int? {
        guard let text = text(name) else { return nil }
        guard let value = Int(text), range.contains(value) else {
            let last = range.upperBound == .max ? "on" : "to \(range.upperBound)"
            throw fault(name, text, "a number from \(range.lowerBound) \(last)")
        }
        return value
    }

    mutating func flag(_ name: String) throws(LogDriver.Fault) -> Bool? {
        guard let text = text(name) else { return nil }
        switch text.lowercased() {
        case "1", "t", "true": return true
        case "0", "f", "false": return false
        default: throw fault(name, text, "true or false")
        }
    }

    mutating func size(_ name: String) throws(LogDriver.Fault) -> UInt64? {
        guard let text = text(name) else { return nil }
        guard let bytes = UInt64(byteOption: text) ?? Int64(dockerSize: text).map({ UInt64($0) }) else {
            throw fault(name, text, "a size such as 10m")
        }
        return bytes
    }

    /// - Parameter prefix: the prefix of the option names.
    mutating func rotation(_ usual: LogRotation, _ prefix: String) throws(LogDriver.Fault) -> LogRotation {
        let name = prefix + "max-size"
        // In Docker, -1 means unlimited.
        let size = text(name) == "-1" ? 0 : try size(name)
        let most = Int(ModelLimits.logFiles)
        let isTooMany = Int(text(prefix + "max-file") ?? "") ?? 0 > most
        if isTooMany { ignore(prefix + "max-file", "\(most) files are kept, which is the limit") }
        let files = isTooMany ? most : try number(prefix + "max-file", 1...most)
        if try flag(prefix + "compress") == true { ignore(prefix + "compress", "rotated files stay uncompressed") }
        return LogRotation(
            maximumBytes: size ?? usual.maximumBytes, maximumFiles: files.map { UInt32($0) } ?? usual.maximumFiles)
    }

    /// The rotation of the local file that buffers lines for a collector.
    mutating func cache() throws(LogDriver.Fault) -> LogRotation {
        if try flag("cache-disabled") == true {
            ignore(
                "cache-disabled", "lines are sent from the node's file, which cache-max-size and cache-max-file bound")
        }
        return try rotation(.bounded, "cache-")
    }

    /// Validates Docker's `mode`, a choice between blocking the container and dropping lines. Neither happens here,
    /// because the file is the buffer.
    mutating func delivery() throws(LogDriver.Fault) {
        let mode = text("mode")
        if let mode, !["blocking", "non-blocking"].contains(mode) {
            throw fault("mode", mode, "blocking or non-blocking")
        }
        let size = try size("max-buffer-size")
        if size != nil, mode != "non-blocking" {
            throw LogDriver.Fault(
                option: "max-buffer-size", "the log option max-buffer-size goes with mode=non-blocking only")
        }
    }

    func finish() throws(LogDriver.Fault) {
        guard let name = driver.options.keys.sorted().first(where: { !known.contains($0) }) else { return }
        let others = known.sorted().joined(separator: ", ")
        throw LogDriver.Fault(
            option: name,
            "the log option \"\(name)\" is not supported by \(driver.name): \(others) are")
    }
}
