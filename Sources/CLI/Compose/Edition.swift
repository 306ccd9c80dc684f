import Primitives

/// A set of better defaults that files ask for, because older files may rely on the former ones. Only the compose
/// reader knows what a year means, and a released year never changes.
public enum Edition: String, CaseIterable, Hashable, Sendable {
    case year2027 = "2027"

    /// One difference from files without an edition.
    enum Rule {
        /// A key that neither Compose nor this project has is an error instead of a warning.
        case refusesMisspeltKeys
        /// A scheduled run has three attempts: see ``ScheduledAttempts``.
        case limitsScheduledAttempts
        /// If no file is given, those of `COMPOSE_FILE` are read, or else the usual one with its override file.
        case readsWholeProject
        /// ``SetUpServices`` are complete when they exit with 0.
        case completesSetUpServices
        /// ``InternalServices`` have `x-egress: none`.
        case closesInternalNetworks
        /// Replicas, global services and jobs wait for the backups that another cluster has made of their volumes.
        case awaitsBackups
        /// Services get a user namespace, a limit on processes and no metadata service. A sandbox or profile that cannot
        /// be given is an error.
        case containsServices
        /// `--on-failure` is `rollback`.
        case rollsBackFailures
        /// Services with a route, a published port or several replicas get the ``WebDefaults``.
        case guardsWebServices
        /// Routes to HTTP/1 tasks have `compress`, unless they are translated from a proxy's settings.
        case compressesResponses
    }

    static let key = "x-swarm-edition"
    /// A service with `false` at this key gets no settings from the edition.
    static let defaultsKey = "x-swarm-defaults"
    /// Processes and threads of one container.
    public static let processLimit: Int64 = 4096

    var rules: Set<Rule> {
        switch self {
        case .year2027:
            [
                .awaitsBackups, .refusesMisspeltKeys, .limitsScheduledAttempts, .readsWholeProject,
                .completesSetUpServices, .containsServices, .closesInternalNetworks,
                .guardsWebServices, .rollsBackFailures, .compressesResponses,
            ]
        }
    }

    public init(year: String, at place: Place) throws(ComposeError) {
        guard let known = Edition(rawValue: year) else {
            let years = Edition.allCases.map(\.rawValue).joined(separator: " or ")
            throw ComposeError(
                "this version does not know the edition \"\(year)\": write \(years), or upgrade for a later one",
                at: place)
        }
        self = known
    }

    /// The edition at the top of the merged files.
    static func stated(in root: Field) throws(ComposeError) -> Edition? {
        guard let field = root.written(key) else { return nil }
        return try Edition(year: try field.text(), at: field.place)
    }

    static func exemptServices(in root: Field) -> [Field] {
        let services: [Field] = (try? root["services"]?.members()) ?? []
        return services.filter { $0[defaultsKey]?.element.text.flatMap { Scalars.bool($0) } == false }
    }

    /// Adds the edition to files that state none, so that `stack config` shows it.
    func state(in root: inout Element) {
        guard Field(root: root).written(Self.key) == nil, case .map(let entries) = root.without(Self.key).content
        else { return }
        let year = Element(content: .scalar(Element.Scalar(text: rawValue, isPlain: true)), place: root.place)
        root.content = .map([Element.Entry(key: Self.key, keyPlace: root.place, value: year)] + entries)
    }

    /// Fills in the settings that the files' edition stands for.
    ///
    /// - Returns: the one hint about all that can do harm for lack of an edition.
    static func apply(to root: inout Element, files: ProjectFiles) throws(ComposeError) -> String? {
        // The stack's reader refuses an unknown year.
        let rules: Set<Rule> = (try? stated(in: Field(root: root)))?.rules ?? []
        var cases: [String] = []
        let exempt = exemptServices(in: Field(root: root))
        let closed = InternalServices(in: root)
        if rules.contains(.closesInternalNetworks) {
            try closed.close(in: &root)
        } else if case let names = closed.opened.joined(separator: ", "), !names.isEmpty {
            cases.append("a host name or published port opens a way out of internal networks (\(names))")
        }
        if let unread = files.unread { cases.append("\(unread) is not read (-c names the files)") }
        if rules.contains(.limitsScheduledAttempts) { ScheduledAttempts.limit(in: &root) }
        let setUp = SetUpServices(in: root)
        if rules.contains(.completesSetUpServices) {
            try setUp.complete(in: &root)
        } else if !setUp.likely.isEmpty {
            let names = setUp.likely.joined(separator: ", ")
            cases.append("a service without restart runs again each time it exits with 0 (\(names))")
        }
        for service in exempt { try root.change(["services", service.key]) { $0 = service.element } }
        guard !cases.isEmpty else { return nil }
        return "unlike with Compose, \(cases.joined(separator: ", and ")): to change that, write "
            + "\(key): \(Edition.year2027.rawValue) at the file's top"
    }

    /// - Throws: ``ComposeError`` for the first misspelt key, with the places of the others.
    func check(misspeltKeys keys: [ComposeError]) throws(ComposeError) {
        guard rules.contains(.refusesMisspeltKeys), let first = keys.first else { return }
        let others = keys.dropFirst().map(\.place.lineDescription).joined(separator: ", ")
        throw ComposeError(
            "\(first.message) (an error with \(Self.key): \(rawValue)\(others.isEmpty ? "" : "; more at " + others))",
            at: first.place)
    }
}
