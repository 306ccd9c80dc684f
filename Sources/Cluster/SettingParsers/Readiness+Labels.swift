public import ClusterModel
public import Primitives

/// Readiness is configured with service labels, which every client passes through unchanged.
extension Readiness {
    public enum Label: String, Hashable, Sendable, CaseIterable {
        /// `8080/ready`
        case http = "swarm.readiness.http"
        /// `Host: shop.example`, or a ``TextList`` of headers.
        case headers = "swarm.readiness.http.headers"
        /// `200-299,401`
        case statuses = "swarm.readiness.http.status"
        case tcp = "swarm.readiness.tcp"
        /// A shell command line, or a ``TextList`` of arguments to run without a shell.
        case command = "swarm.readiness.exec"
        case interval = "swarm.readiness.interval"
        case timeout = "swarm.readiness.timeout"
        case retries = "swarm.readiness.retries"
        case startPeriod = "swarm.readiness.start-period"

        /// The labels that select the probe type. Exactly one must be set, unless ``startPeriod`` stands alone.
        public static let probes: [Label] = [.http, .tcp, .command]
    }

    /// Whether the name has the prefix of readiness labels. Unknown labels count too, so that they are rejected.
    public static func isLabel(_ name: String) -> Bool { OwnLabel.readiness.covers(name) }

    /// - Returns: nil for a service without a probe.
    /// - Throws: ``Failure`` `invalidArgument`, naming the label.
    public init?(labels: [String: String]) throws(Failure) {
        let own = labels.filter { Readiness.isLabel($0.key) }
        if own.isEmpty { return nil }
        if let unknown = own.keys.filter({ Label(rawValue: $0) == nil }).min() {
            throw Failure(
                .invalidArgument,
                "the label \(unknown) is not one of \(Label.allCases.map(\.rawValue).joined(separator: ", "))")
        }
        let texts = Dictionary(
            own.compactMap { name, text in Label(rawValue: name).map { ($0, text) } }, uniquingKeysWith: { $1 })
        if texts.count == 1, let text = texts[.startPeriod] {
            _ = try Readiness.duration(text, of: .startPeriod, from: .zero)
            return nil
        }
        self.init(try Probe(texts))
        if let text = texts[.interval] {
            interval = try Readiness.duration(text, of: .interval, from: ModelLimits.readinessIntervalMinimum)
        }
        if let text = texts[.timeout] {
            timeout = try Readiness.duration(text, of: .timeout, from: .milliseconds(1))
        }
        if let text = texts[.startPeriod] { startPeriod = try Readiness.duration(text, of: .startPeriod, from: .zero) }
        if let text = texts[.retries] {
            guard let number = UInt32(text), number > 0 else {
                throw Label.retries.refusal("\"\(text)\" is not a number above 0")
            }
            retries = number
        }
    }

    private static func duration(_ text: String, of label: Label, from least: Duration) throws(Failure) -> Duration {
        guard let duration = Duration(goNotation: text), duration >= least else {
            throw label.refusal(
                "\"\(text)\" is not a duration" + (least > .zero ? " from \(least) on" : "") + ", such as 5s")
        }
        return duration
    }
}

extension ServiceSpec {
    /// The start period of a service that has no probe. Only the leader reads it, so changing it replaces no task.
    public var startPeriodWithoutProbe: Duration? {
        guard task.container.readiness == nil else { return nil }
        return labels[Readiness.Label.startPeriod.rawValue].flatMap { Duration(goNotation: $0) }
    }

    /// How long an update waits for a new task to become ready and to open its ports.
    public var startTimeout: Duration {
        task.container.readiness?.patience
            ?? max(startPeriodWithoutProbe ?? ModelLimits.startPeriod, ModelLimits.readinessStartInterval)
    }
}

extension Readiness.Label {
    fileprivate func refusal(_ text: String) -> Failure { Failure(label: rawValue, text) }
}

extension Readiness.Probe {
    fileprivate init(_ texts: [Readiness.Label: String]) throws(Failure) {
        let given = Readiness.Label.probes.filter { texts[$0] != nil }
        guard given.count == 1, let kind = given.first, let text = texts[kind] else {
            let choices = Readiness.Label.probes.map(\.rawValue).joined(separator: ", ")
            let fault = given.isEmpty ? "is missing" : "is enough"
            throw Failure(
                .invalidArgument, "one of the labels \(choices) \(fault): set exactly one to choose the readiness probe"
            )
        }
        if kind != .http, let extra = [Readiness.Label.headers, .statuses].first(where: { texts[$0] != nil }) {
            throw extra.refusal("it goes with \(Readiness.Label.http.rawValue) alone")
        }
        switch kind {
        case .http: self = .http(try Readiness.HTTP(text, headers: texts[.headers], statuses: texts[.statuses]))
        case .tcp:
            guard let port = UInt16(text), port > 0 else { throw kind.refusal("\"\(text)\" is not a port") }
            self = .tcp(port)
        default: self = .command(try Readiness.command(text))
        }
    }
}

extension Readiness {
    fileprivate static func command(_ text: String) throws(Failure) -> [String] {
        guard text.hasPrefix("[") else {
            if text.allSatisfy(\.isWhitespace) { throw Label.command.refusal("it is empty") }
            return ["CMD-SHELL", text]
        }
        // `[ -f /ready ]` is a shell command, not a JSON array.
        guard let words = TextList.read(text) else { return ["CMD-SHELL", text] }
        guard let first = words.first, !first.isEmpty else { throw Label.command.refusal("it is empty") }
        return ["CMD"] + words
    }
}

extension Readiness.HTTP {
    fileprivate init(_ text: String, headers: String?, statuses: String?) throws(Failure) {
        let digits = text.prefix { $0 != "/" }
        let path = text.dropFirst(digits.count)
        guard let port = UInt16(digits), port > 0 else {
            throw Readiness.Label.http.refusal("\"\(text)\" is not PORT/PATH, such as 8080/ready")
        }
        guard path.utf8.allSatisfy({ (0x21...0x7e).contains($0) }) else {
            throw Readiness.Label.http.refusal(
                "the path \(path) has a character that must be percent-encoded, such as %20 for a space")
        }
        self.init(port: port, path: path.isEmpty ? "/" : String(path))
        if let headers { self.headers = try Self.headers(headers) }
        if let statuses { self.statuses = try Self.statuses(statuses) }
    }

    private static func headers(_ text: String) throws(Failure) -> [String: String] {
        var headers: [String: String] = [:]
        for line in TextList.read(text) ?? [text] {
            let name = line.prefix { $0 != ":" }
            let value = line.dropFirst(name.count + 1).drop { $0 == " " }
            let isToken = !name.isEmpty && name.utf8.allSatisfy { (0x21...0x7e).contains($0) }
            guard isToken, name.count < line.count, value.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7f }) else {
                throw Readiness.Label.headers.refusal(
                    "\(line.debugDescription) is not a header, such as Host: shop.example")
            }
            headers[String(name)] = String(value)
        }
        return headers
    }

    private static func statuses(_ text: String) throws(Failure) -> [ClosedRange<UInt16>] {
        var ranges: [ClosedRange<UInt16>] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let ends = part.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false).map { UInt16($0) }
            guard let first = ends.first ?? nil, let last = ends.last ?? nil, first <= last, first >= 100, last < 600
            else {
                throw Readiness.Label.statuses.refusal("\"\(part)\" is not an HTTP status, such as 200 or 200-399")
            }
            ranges.append(first...last)
        }
        return ranges
    }
}
