import ClusterModel
import Primitives

/// Finds the addresses at which a stack's new task admits visitors, and compares them with its predecessor's.
///
/// It covers the tasks with a route or ``FirstAnswer/keepVisitorsLabel``, and without a ``FirstAnswer`` or a readiness
/// probe. The host name of a published port's visitors is unknown, and healthy applications refuse most names, so a
/// refusal counts only where the predecessor was admitting. It fails an update only if the versions' own variables show
/// that it concerns visitors.
struct VisitorCheck: Sendable {
    /// Parts of the names of variables that list an application's host names.
    private static let hostVariables = ["ALLOWED_HOST", "TRUSTED_HOST", "TRUSTED_DOMAIN"]
    private static let loopbackHosts: Set<Substring> = ["localhost", "127.0.0.1", "0.0.0.0"]
    private static let tlsPorts: Set<UInt16> = [443, 8443]
    /// Follows an admitted address that the version's variables do not state. ``VersionPorts/anyAddress`` takes its
    /// place if they have `*`.
    private static let guessMark = "?"
    /// The addresses of a program that gave no answer in HTTP. Nodes of 0.8.0 read them as none.
    private static let notHTTP = [guessMark]

    let port: UInt16
    /// The route's address, or those from the task's variables.
    private let stated: [String]
    /// The machine's address and `localhost`. They are asked only until one address is admitted.
    private var fallbacks: [String] = []
    private var former: [String]
    private var mark = guessMark
    /// Whether the predecessor's variables stated its names, or had `*` and are now left without a visitor's name.
    private var hasStatedLoss = false
    /// Whether a redirect to HTTPS leads to another port of the task.
    private var servesTLS = false
    /// Whether a refusal keeps clients away and fails the update. Otherwise it is a finding.
    var isStrict = false
    /// The verdict on each address: one of ``TaskFindings/refusals``, or empty if it is admitted.
    private var answers: [String: TaskFindings] = [:]
    private var pending: String?
    private var firstAskedAt: Instant?
    private var retryAt: Instant?
    /// Set when the program gives no usable answer.
    private var isAbandoned = false
    /// Set when the program at a published port, or a predecessor, was silent or answered in another protocol.
    private var lacksHTTP = false
    /// A program that is known to speak HTTP may load for longer, since silence ends the check.
    private var timeout = AgentLimits.firstAnswerTimeout
    private var loss: (kind: TaskFindings, since: Instant)?

    /// - Parameter machine: the node's own address, without a port.
    init?(_ record: TaskRecord, traits: ServiceTraits?, machine: String) {
        let (task, container) = (record.task, record.task.spec.container)
        guard !task.spec.stack.isEmpty, !task.isOfJob, task.ownerTask == nil, container.readiness == nil,
            container.firstAnswer == nil, !container.runsDatabaseServer
        else { return nil }
        let entries = task.comparedVersion?.admittedAddresses ?? []
        former = entries.filter { $0 != VersionPorts.anyAddress && $0 != Self.guessMark }
        if !task.spec.httpPorts.isEmpty {
            guard let request = traits?.routeRequest.flatMap({ FirstAnswer($0) }),
                let routed = task.httpPorts(in: record.status.container)[request.port]
            else { return nil }
            (port, stated) = (routed, [request.address])
            former.removeAll { $0 != request.address }
            return
        }
        guard traits?.keepsVisitors == true,
            let published = task.ports.filter(\.mayKeepVisitors).min(by: { $0.targetPort < $1.targetPort })
        else { return nil }
        let known = task.predecessorPorts?.admittedAddresses ?? []
        lacksHTTP = known == Self.notHTTP
        isAbandoned = lacksHTTP
        if known.isEmpty { timeout = AgentLimits.visitTimeout }
        let lists = Self.hostLists(in: container.environment)
        let names = lists.joined().filter { !Self.loopbackHosts.contains($0) }
        port = published.targetPort
        stated = names.filter(Self.isHostName).prefix(VersionPorts.addressCount).map { "\($0)/" }
        if names.contains("*") { mark = VersionPorts.anyAddress }
        hasStatedLoss =
            former == entries || entries.contains(VersionPorts.anyAddress) && !lists.isEmpty && names.isEmpty
        let bound = published.hostAddress.flatMap { IPv4Address($0) }.map(\.description)
        let suffix = [0, 80].contains(published.publishedPort) ? "/" : ":\(published.publishedPort)/"
        fallbacks = [bound.flatMap { $0 == "0.0.0.0" ? nil : $0 } ?? machine, "localhost"].map { $0 + suffix }
        servesTLS = task.ports.contains { !Self.tlsPorts.isDisjoint(with: [$0.targetPort, $0.publishedPort]) }
        if task.predecessorPorts?.ports.contains(port) != true { former = [] }
        isStrict = !former.isEmpty
    }

    private static func hostLists(in environment: [String]) -> [[Substring]] {
        environment.compactMap { entry -> [Substring]? in
            let key = entry.prefix { $0 != "=" }
            guard key == "DOMAIN" || hostVariables.contains(where: { key.hasSuffix($0) || key.hasSuffix($0 + "S") })
            else { return nil }
            // A leading dot stands for the domain and its subdomains.
            return entry.dropFirst(key.count + 1).split { ", []\"'".contains($0) }.map { $0.drop { $0 == "." } }
        }
    }

    private static func isHostName(_ name: Substring) -> Bool {
        (1..<VersionPorts.addressBytes).contains(name.utf8.count)
            && name.utf8.allSatisfy { $0.isLetterOrDigit || "-.:".utf8.contains($0) }
    }

    private func admitted(among addresses: [String]) -> [String] { addresses.filter { answers[$0] == [] } }

    private var nextAddress: String? {
        var wanted = stated
        if admitted(among: stated + fallbacks).isEmpty { wanted += fallbacks }
        if admitted(among: former).isEmpty { wanted += former }
        return isAbandoned ? nil : wanted.first { answers[$0] == nil }
    }

    var isFinished: Bool { nextAddress == nil && !holds }

    /// See ``ContainerStatus/admittedAddresses``. Empty until all answers are in, so that they cost one report.
    var admittedAddresses: [String] {
        guard isFinished else { return [] }
        if case let own = admitted(among: stated), !own.isEmpty { return own }
        return admitted(among: fallbacks + former).first.map { [$0, mark] } ?? (lacksHTTP ? Self.notHTTP : [])
    }

    var findings: TaskFindings { isStrict ? [] : loss?.kind.union(.lostVisitors) ?? [] }

    /// Whether the task has yet to show that it admits its predecessor's visitors.
    var holds: Bool { isStrict && (loss != nil || nextAddress != nil) }

    /// Like ``FirstAnswerMonitor/refusal(at:)``.
    func refusal(at now: Instant) -> (error: String, isLasting: Bool)? {
        guard isStrict, let (kind, since) = loss else { return nil }
        return (kind.error(losing: former[0]) + ": {tcp: \(port)}", now - since >= AgentLimits.refusalTimeout)
    }

    mutating func dueProbe(now: Instant) -> Readiness? {
        guard pending == nil, retryAt ?? now <= now else { return nil }
        if holds, nextAddress == nil { for address in stated + former { answers[address] = nil } }
        guard let address = nextAddress else { return nil }
        (pending, firstAskedAt) = (address, firstAskedAt ?? now)
        let host = address.prefix { $0 != "/" }
        let http = Readiness.HTTP(port: port, path: String(address.dropFirst(host.count)), statuses: [100...499])
        return Readiness(.http(http.visiting(String(host))), timeout: timeout)
    }

    mutating func onAnswer(_ answer: ProbeAnswer, now: Instant) {
        guard let address = pending else { return }
        pending = nil
        guard answer.fault == nil else {
            let isLoading = (502...504).contains(answer.httpStatus ?? 0)
            let hasTime = now - (firstAskedAt ?? now) < AgentLimits.firstAnswerTimeout
            isAbandoned = loss == nil && !(isLoading && hasTime)
            lacksHTTP = isAbandoned && answer.httpStatus == nil && !fallbacks.isEmpty
            return pause(now: now)
        }
        answers[address] = servesTLS && answer.refusal == .redirectLoop ? [] : answer.refusal ?? []
        guard nextAddress == nil else { return }
        guard let first = former.first, admitted(among: former).isEmpty, let kind = answers[first] else {
            loss = nil
            return
        }
        // An application that redirects has accepted the host name, so the loop is no fault of a guess.
        let loops = (stated + former).contains { answers[$0] == .redirectLoop }
        loss = (loops ? .redirectLoop : kind, loss?.since ?? now)
        // Otherwise the site may have moved to the names that it states now, or to some that only its code has.
        let admitsNobody = admitted(among: stated).isEmpty && (loops || hasStatedLoss)
        if !admitsNobody, !former.contains(where: { stated.contains($0) }) { isStrict = false }
        pause(now: now)
    }

    /// Applications log or mail each refusal, so a lasting one is seldom asked again.
    private mutating func pause(now: Instant) {
        retryAt =
            now + (refusal(at: now)?.isLasting == true ? AgentLimits.firstAnswerTimeout : AgentLimits.visitInterval)
    }
}
