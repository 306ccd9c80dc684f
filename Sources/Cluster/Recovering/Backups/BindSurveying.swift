public import ClusterModel
public import ClusterState
import Placing
public import Primitives

/// The renewal of one node's ``BindSurvey``. A second round asks about the binds of the containers that the first found.
public struct BindSurveying: Sendable {
    /// How often the leader asks the nodes while there is a kit.
    public static let interval = Duration.seconds(12)
    private static let rounds = 2
    /// The room in the cluster's record for one survey, and for all.
    private static let nodeBytes = 96 << 10
    fileprivate static let totalBytes = 384 << 10
    /// How long after a recovery the lost nodes' first sizes count, for the containers that users create again.
    fileprivate static let lostRetention = Duration.seconds(30 * 86_400)

    public private(set) var survey: BindSurvey
    private let former: BindSurvey
    private let node: Node
    private let tables: ClusterTables
    private let scope: KitScope
    private let measuresFiles: Bool
    private var asked: [[BoundSource]] = []

    /// - Parameter measuresFiles: renew the sizes of all that the state may hold. Other sizes stay as first measured.
    public init(_ node: Node, in tables: ClusterTables, scope: KitScope, measuresFiles: Bool) {
        (self.node, self.tables, self.measuresFiles) = (node, tables, measuresFiles)
        self.scope = scope
        former = scope.survey(of: node.id) ?? .blank
        survey = former
        survey.node = node.id
    }

    /// Nil once the survey is complete.
    public mutating func nextQuestion() -> BindSurvey? {
        var (known, question) = (former, BindSurvey())
        known.containers = survey.containers
        let earlier = [former] + scope.surveys.filter { tables.nodes[$0.node] == nil }
        question.sources = tables.sources(toSurvey: node, after: known, scope).map { source in
            var source = source
            let last = earlier.compactMap { $0[source.name] }.first { $0.limitBytes == source.limitBytes }
            let mayBeSealed = last?.kind == .file || source.limitBytes == KitScope.sealedBytes
            if !(measuresFiles && mayBeSealed) { source.bytes = last?.bytes }
            return source
        }
        guard asked.count < Self.rounds, asked.last != question.sources else { return nil }
        asked.append(question.sources)
        return question
    }

    /// Takes only what was asked for, because the answer may be a worker's.
    public mutating func take(_ answer: BindSurvey) throws(Failure) {
        guard answer.serialized().count <= Self.nodeBytes else {
            throw Failure(.resourceExhausted, "its list exceeds \(Self.nodeBytes >> 10) KiB: remove unused containers")
        }
        survey.containers = answer.containers.filter { container in
            (container.written + container.readOnly).allSatisfy {
                $0 == $0.plainPath && !$0.contains("\0") || (try? VolumeName.check($0)) != nil
            }
        }
        for index in survey.containers.indices where !scope.savesAbsoluteBinds {
            survey.containers[index].isRemovedAtEnd = false
        }
        survey.sources = (asked.last ?? []).map { question in
            var (source, found, last) = (question, answer[question.name] ?? question, former[question.name])
            // The backup of a source that has vanished must fail, and not just end.
            if found.kind == .unknown || found.kind == .missing, let last, last.kind != .unknown { found = last }
            if last?.limitBytes != question.limitBytes { last = nil }
            (source.kind, source.anchorDepth, source.mountPoints) = (found.kind, found.anchorDepth, found.mountPoints)
            source.bytes = question.bytes ?? found.bytes ?? last?.bytes
            return source
        }
    }
}

extension ClusterTables {
    /// The scope after `kit create`, with the defaults that the nodes can store. Users repeat that command for new
    /// credentials, so it does not extend an existing kit to folders that may not be meant for its repository.
    public var newKitScope: KitScope {
        var scope = kitScope
        scope.isAutomatic = true
        if cluster?.kit == nil, isUpgraded {
            scope.savesAbsoluteBinds = true
        }
        return scope
    }

    /// The scope with these surveys in place of their nodes' earlier ones.
    public func kitScope(_ former: KitScope, with surveys: [BindSurvey], now: Timestamp) throws(Failure) -> KitScope {
        var scope = former
        let keepsLost = cluster?.recovery.map { now < $0.startedAt + BindSurveying.lostRetention } ?? false
        let others = scope.surveys.filter { old in
            (keepsLost || nodes[old.node] != nil) && !surveys.contains { $0.node == old.node }
        }
        // After a recovery, an empty survey shows that a node has got its files.
        scope.surveys = (others + surveys).filter { keepsLost || !$0.sources.isEmpty || !$0.containers.isEmpty }
            .sorted { $0.node < $1.node }
        guard scope.serialized().count <= BindSurveying.totalBytes else {
            throw Failure(
                .resourceExhausted,
                "the nodes' lists of binds exceed \(BindSurveying.totalBytes >> 10) KiB: remove unused containers")
        }
        return scope
    }

    /// The saved state with the bound files of the lost machine that the node replaces; nil once it has got them.
    public func stateWithFiles(for node: Node, now: Timestamp) -> String? {
        guard let recovery = cluster?.recovery, now < recovery.startedAt + BindSurveying.lostRetention,
            kitScope.survey(of: node.id) == nil, recovery.machines.contains(where: { $0.hostname == node.hostname }),
            kitScope.surveys.contains(where: { nodes[$0.node] == nil && !$0.sources.isEmpty }),
            nodes.sorted.contains(where: { $0.meta.createdAt < node.meta.createdAt })
        else { return nil }
        return recovery.snapshot
    }

    /// The change of `kit include` or `kit exclude`. A no may precede the deployment; a mistyped yes must not pass.
    ///
    /// - Parameter surveyed: the scope with the nodes' present containers.
    public func changes(choosing name: String, isIncluded: Bool, _ surveyed: KitScope) throws(Failure) -> [Change] {
        guard var next = cluster else { return [] }
        if !name.hasPrefix("/") { try VolumeName.check(name) }
        let name = name.hasPrefix("/") ? name.plainPath : name
        var known = services.sorted.flatMap(\.spec.task.container.mounts).compactMap { $0.boundPath?.plainPath }
        known += surveyed.surveys.flatMap(\.containers).flatMap { $0.written + $0.readOnly }
        known += nodes.sorted.flatMap { coverage(on: $0, surveyed) }.map(\.name)
        guard !isIncluded || known.contains(name) || kitScope.excluded.contains(name) else {
            throw Failure(
                .invalidArgument, "no container or service mounts \(name): \(Remedy.checkKit) lists the names")
        }
        next.kitScope.included = (kitScope.included.filter { $0 != name } + (isIncluded ? [name] : [])).sorted()
        next.kitScope.excluded = (kitScope.excluded.filter { $0 != name } + (isIncluded ? [] : [name])).sorted()
        return next == cluster ? [] : [.update(.cluster(next), bySpec: false)]
    }
}
