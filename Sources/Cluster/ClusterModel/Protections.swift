public import Primitives

/// The limits that nodes put on all containers of a cluster. Confined tasks get them regardless of these settings.
public struct Protections: Hashable, Sendable {
    /// Whether tasks reach only the nodes through the ingress network, and no other tasks.
    public var isolatesIngress: Bool
    /// Whether containers that name no AppArmor profile get the default one, where the kernel has AppArmor.
    public var usesAppArmor: Bool
    /// ``Cluster/isDrill``: containers have no way out. Set only in assignments.
    public var isDrill = false

    /// The settings of a new cluster. One that was created before 0.5.0 has none.
    public static let all = Protections(isolatesIngress: true, usesAppArmor: true)

    public init(isolatesIngress: Bool = false, usesAppArmor: Bool = false) {
        self.isolatesIngress = isolatesIngress
        self.usesAppArmor = usesAppArmor
    }
}

extension Protections: StructMessage {
    public static let blank = Protections()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "isolates_ingress", &isolatesIngress)
        try coder.field(2, "uses_app_armor", &usesAppArmor)
        try coder.field(3, "is_drill", &isDrill)
    }
}

/// The stored form: labels of the cluster.
extension Protections {
    private static let ingressLabel = OwnLabel.ingressProtection.name
    private static let appArmorLabel = OwnLabel.appArmorProtection.name

    /// Removes the settings from a cluster's stored labels.
    public init(takenFrom labels: inout [String: String]) {
        isolatesIngress = labels.removeValue(forKey: Protections.ingressLabel) == "true"
        usesAppArmor = labels.removeValue(forKey: Protections.appArmorLabel) == "true"
    }

    func store(in labels: inout [String: String]) {
        labels[Protections.ingressLabel] = isolatesIngress ? "true" : nil
        labels[Protections.appArmorLabel] = usesAppArmor ? "true" : nil
    }
}
