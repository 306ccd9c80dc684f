import ClusterModel
import Primitives

/// The line that contains a file's services, with settings that can break an image or its cloud credentials. A released
/// year never changes.
public enum Edition: String, CaseIterable, Hashable, Sendable {
    case year2027 = "2027"

    static let key = "x-swarm-edition"
    /// Processes and threads of one container.
    public static let processLimit: Int64 = 4096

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

    /// Adds the edition to files that state none, so that `stack config` shows it.
    func state(in root: inout Element) {
        guard Field(root: root).written(Self.key) == nil, case .map(let entries) = root.without(Self.key).content
        else { return }
        let year = Element(content: .scalar(Element.Scalar(text: rawValue, isPlain: true)), place: root.place)
        root.content = .map([Element.Entry(key: Self.key, keyPlace: root.place, value: year)] + entries)
    }

    /// Gives a service the protections about which its files say nothing.
    func contain(_ service: inout ServicePlan, _ written: Field, macvlanNetworks: Set<String>) {
        func isStated(_ field: Field?) -> Bool { field?.isNullOrEmpty == false }
        var task: TaskSpec = service.spec.task
        if !isStated(written["pids_limit"]), !isStated(written["deploy"]?["resources"]?["limits"]?["pids"]) {
            task.limits.pids = Self.processLimit
        }
        // The spec has no label for `host`. Invalid labels are refused where they are read.
        let labels: [String: String] = (try? written["labels"]?.labels()) ?? [:]
        if !isStated(written["userns_mode"]), labels[UserNamespace.label] == nil, task.container.userNamespace == .host
        {
            task.container.userNamespace = .preferred
        }
        // Sidecars are in the network none, and follow their owner's rule.
        let unfiltered = macvlanNetworks.union([PredefinedNetwork.host, .loopback].map(\.rawValue))
        if !isStated(written["x-egress"]), task.container.labels[EgressRule.label] == nil,
            !service.networks.contains(where: { unfiltered.contains($0.network) })
        {
            task.container.labels[EgressRule.label] = EgressRule.Reach.allButMetadata.rawValue
            service.hasDefaultEgress = true
        }
        service.spec.task = task
    }
}
