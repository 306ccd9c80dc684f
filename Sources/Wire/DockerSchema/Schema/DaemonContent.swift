// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// An item of `GET /system/neighbors`, which Docker lacks: one daemon's containers outside of services, and its
    /// volumes. It has no commands or options, which may hold passwords.
    public struct DaemonContent: Codable, Hashable, Sendable {
        /// A part of ``ContainerSummary``.
        public struct Container: Codable, Hashable, Sendable {
            public var Names: [String]
            public var State: String
            public var Labels: [String: String]
            public var Ports: [Port]
            public var Mounts: [MountPoint]

            public init(_ summary: ContainerSummary) {
                Names = summary.Names
                State = summary.State
                Labels = summary.Labels.filter { $0.key.hasPrefix(ComposeLabels.prefix) }
                Ports = summary.Ports
                Mounts = summary.Mounts
            }
        }

        /// False for swarmd.
        public var IsDocker: Bool
        public var Containers: [Container]
        /// The project of each volume that Compose has created.
        public var Volumes: [String: String]

        public init(isDocker: Bool, containers: [ContainerSummary] = [], volumes: [Volume] = []) {
            IsDocker = isDocker
            Containers = containers.map(Container.init)
            Volumes = [:]
            for volume in volumes { Volumes[volume.Name] = volume.Labels?[ComposeLabels.project] }
        }
    }
}
