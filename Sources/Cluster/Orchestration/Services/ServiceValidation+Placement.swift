import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives

extension ServiceValidation {
    /// Unchanged labels are accepted, since older versions stored them unchecked.
    static func checkAffinity(
        _ spec: ServiceSpec, _ former: ServiceSpec?, _ tables: ClusterTables
    ) throws(Failure) {
        for (label, value) in spec.labels.sorted(by: { $0.key < $1.key })
        where label.hasPrefix(Affinity.labelPrefix) && former?.labels[label] != value {
            guard let affinity = Affinity.allCases.first(where: { $0.label == label }) else {
                throw refuse(
                    "the label \(label) is not known: there are \(Affinity.allCases.map(\.label).joined(separator: ", "))"
                )
            }
            let names = affinity.names(in: spec.labels)
            if names.isEmpty { throw refuse("the label \(label) names no service") }
            if names.contains(where: { spec.namesakes(of: $0).contains(spec.name) }) {
                throw refuse(
                    "the label \(label) names the service \(spec.name) itself: --replicas-max-per-node keeps its own tasks apart"
                )
            }
            if affinity == .with, let circle = circle(from: spec, tables) {
                throw refuse(
                    "none of \(circle.joined(separator: ", ")) could be placed first: each is only to be where the next one is"
                )
            }
        }
    }

    static func checkRebalance(_ spec: ServiceSpec, _ former: ServiceSpec?) throws(Failure) {
        let label = Rebalance.label
        guard let value = spec.labels[label], value != former?.labels[label] else { return }
        guard let pause = spec.autoRebalanceDelay, pause >= OrchestrationLimits.rebalancePauseMinimum else {
            throw refuse("the label \(label) is \"\(value)\": it is a duration of one minute or more, such as 10m")
        }
        if spec.mode.isJob { throw refuse("the label \(label) has no effect on a job, whose tasks end by themselves") }
        if spec.mode == .global {
            throw refuse("the label \(label) has no effect on a global service, which has a task on every node")
        }
        if spec.isSticky { throw refuse("the labels \(SlotHomes.label) and \(label) contradict each other") }
    }

    static func checkDisconnect(_ spec: ServiceSpec, _ former: ServiceSpec?) throws(Failure) {
        for (label, value) in spec.labels.sorted(by: { $0.key < $1.key })
        where label.hasPrefix(Disconnect.labelPrefix) && former?.labels[label] != value {
            guard let known = Disconnect.allCases.first(where: { $0.label == label }) else {
                throw refuse(
                    "the label \(label) is not known: there are \(Disconnect.allCases.map(\.label).joined(separator: ", "))"
                )
            }
            guard let duration = known.duration(in: spec.labels), duration >= .zero,
                duration < OrchestrationLimits.orphanDelay
            else { throw refuse("the label \(label) is \"\(value)\": it is a duration below 24 hours, such as 5m") }
            if known == .stopAfter, duration < OrchestrationLimits.stopAfterMinimum {
                throw refuse(
                    "the label \(label) is \"\(value)\": with less than 30s the tasks would stop whenever another manager leads"
                )
            }
        }
    }

    static func checkHomes(_ spec: ServiceSpec, _ former: ServiceSpec?, _ tables: ClusterTables) throws(Failure) {
        let label = SlotHomes.label
        guard let value = spec.labels[label] else { return }
        if value != former?.labels[label], !["true", "false"].contains(value) {
            throw refuse("the label \(label) is \"\(value)\": it may be \"true\" or \"false\"")
        }
        guard spec.isSticky, former?.isSticky != true || former?.mode != spec.mode else { return }
        if spec.mode.isJob {
            throw refuse("the label \(label) has no effect on a job, whose tasks go where there is room")
        }
        guard case .replicated(let replicas) = spec.mode else {
            throw refuse("the label \(label) has no effect on a global service, whose tasks have a node each")
        }
        if replicas > ModelLimits.homesPerService {
            throw refuse(
                "service \"\(spec.name)\": tasks of at most \(ModelLimits.homesPerService) replicas can stay with their volumes"
            )
        }
        if spec.labels[Rebalance.label] != nil {
            throw refuse("the labels \(label) and \(Rebalance.label) contradict each other")
        }
    }

    /// Refuses a new or changed request that no node can serve. A node that is down counts by its last report.
    static func checkDevices(_ spec: ServiceSpec, _ former: ServiceSpec?, _ tables: ClusterTables) throws(Failure) {
        let requests: [DeviceRequest] = spec.task.container.neededDevices
        // For 0.9.0: no report of devices is stored yet, and the refusal of new fields names the older nodes.
        guard tables.isUpgraded else { return }
        guard !requests.isEmpty, requests != former?.task.container.neededDevices else { return }
        let nodes: [Node] = tables.nodes.sorted
        if nodes.contains(where: { $0.missingDevice(of: requests) == nil }) { return }
        let best: NodeDescription? = nodes.compactMap(\.description).max { $0.deviceNames.count < $1.deviceNames.count }
        guard let name = requests.firstMissing(among: best?.deviceNames ?? []) else { return }
        let remedy: String = DeviceRequest.remedy(forMissing: name, among: best?.deviceNames ?? [])
        let faults: [String] = nodes.compactMap { node in
            node.description?.deviceFaults.first.map { "; node \(node.hostname) cannot use \($0)" }
        }
        throw refuse("service \(spec.name): no node has the device \(name): \(remedy)\(faults.first ?? "")")
    }

    static func checkMemberGroup(_ spec: ServiceSpec, _ former: ServiceSpec?) throws(Failure) {
        let label = MemberGroup.label
        guard let name = spec.labels[label], name != former?.labels[label] else { return }
        if name.isEmpty || Bool(name) != nil {
            throw refuse("the label \(label) is \"\(name)\": it is a name that all members share, such as etcd")
        }
        if spec.memberGroup == nil { throw refuse("the label \(label) has no effect on a job or a global service") }
    }

    static func checkNames(_ spec: ServiceSpec, _ former: ServiceSpec?) throws(Failure) {
        let label = StableNames.label
        guard let value = spec.labels[label], value != former?.labels[label], value != StableNames.value else { return }
        throw refuse("the label \(label) is \"\(value)\": it may be \"\(StableNames.value)\", or left out")
    }

    static func checkStartLabels(_ spec: ServiceSpec) throws(Failure) {
        if let value = spec.labels[UpdateOrder.fallbackLabel], value != UpdateOrder.fallbackValue {
            throw refuse("the label \(UpdateOrder.fallbackLabel) may be \"\(UpdateOrder.fallbackValue)\", or left out")
        }
        if let value = spec.labels[AwaitedData.label], Bool(value) == nil {
            throw refuse("the label \(AwaitedData.label) is \"\(value)\": it may be \"true\" or \"false\"")
        }
        if let value = spec.task.container.labels[FirstAnswer.label], FirstAnswer(value) == nil {
            throw refuse("the label \(FirstAnswer.label) is not HOST[:PORT]/PATH, such as shop.example.com:8000/")
        }
    }

    /// Rejects service labels that were put on the container by mistake; stack files call both `labels`.
    static func checkContainerLabels(_ spec: ServiceSpec, _ former: ServiceSpec?) throws(Failure) {
        let labels = spec.task.container.labels.keys.filter { OwnLabel.misplacement(onContainer: $0) == .refused }
        guard let label = labels.filter({ former?.task.container.labels[$0] == nil }).min() else { return }
        throw refuse(
            "the label \(label) has no effect on a container: give it to the service, by --label or deploy.labels")
    }

    /// A cycle of required affinities that leads back to this service; nil if there is none.
    private static func circle(from spec: ServiceSpec, _ tables: ClusterTables) -> [String]? {
        var ways = [[spec]]
        var seen: Set<String> = []
        while let way = ways.popLast(), let last = way.last {
            for name in Affinity.with.names(in: last.labels) {
                if last.namesakes(of: name).contains(spec.name) { return way.map(\.name) }
                guard let next = tables.service(named: name, by: last)?.spec, seen.insert(next.name).inserted else {
                    continue
                }
                ways.append(way + [next])
            }
        }
        return nil
    }
}
