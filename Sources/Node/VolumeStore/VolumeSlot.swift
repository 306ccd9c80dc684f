public import ClusterModel
public import Primitives

/// The service slot and target that an anonymous volume belongs to, stored in its labels. The slot's next task on this
/// node inherits the volume.
public struct VolumeSlot: Hashable, Sendable {
    public var service: ServiceID
    public var serviceName: String
    /// 0 in a global service.
    public var number: UInt64
    /// The mount point in containers: `/data`.
    public var target: String

    private enum Label {
        // Docker's labels for task containers.
        static let service = "com.docker.swarm.service.id"
        static let serviceName = "com.docker.swarm.service.name"
        static let number = OwnLabel.slot.name
        static let target = OwnLabel.target.name
    }

    public init(service: ServiceID, serviceName: String, number: UInt64, target: String) {
        self.service = service
        self.serviceName = serviceName
        self.number = number
        self.target = "/" + target.pathNames.joined(separator: "/")
    }

    /// Nil for a named volume, or one without a slot.
    package init?(labels: [String: String]) {
        guard labels[VolumeName.anonymousLabel] != nil, let service = labels[Label.service].flatMap(ServiceID.init),
            let serviceName = labels[Label.serviceName], let number = labels[Label.number].flatMap({ UInt64($0) }),
            let target = labels[Label.target]
        else { return nil }
        self.init(service: service, serviceName: serviceName, number: number, target: target)
    }

    package var labels: [String: String] {
        [
            VolumeName.anonymousLabel: "", Label.service: service.description, Label.serviceName: serviceName,
            Label.number: String(number), Label.target: target,
        ]
    }
}

/// A container's request to inherit its slot's volume.
public struct VolumeInheritance: Hashable, Sendable {
    public var slot: VolumeSlot
    /// The container starts only after its predecessor has exited, so the two never write to the volume at once.
    public var startsAfterFormer: Bool

    package init(slot: VolumeSlot, startsAfterFormer: Bool) {
        self.slot = slot
        self.startsAfterFormer = startsAfterFormer
    }
}
