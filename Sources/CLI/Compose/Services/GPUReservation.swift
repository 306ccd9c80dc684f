import ClusterModel

/// The meaning of a service's requests for GPUs in a cluster where a node declares `gpu` as a generic resource: each task
/// reserves its own.
struct GPUReservation: Hashable, Sendable {
    /// The requests that the reservation replaces.
    var requests: [DeviceRequest] = []
    var count: Int64 = 0
    var warnings: [ComposeWarning] = []
}

extension StackPlan {
    /// The kind of generic resource that stands for GPUs.
    public static let gpuResource: String = "gpu"

    public var mayReserveGPUs: Bool { services.contains { $0.gpuReservation != nil } }

    /// Replaces the requests for GPUs by reservations. A stated `generic_resources` wins.
    public mutating func reserveGPUs() {
        for index in services.indices {
            guard let reservation = services[index].gpuReservation else { continue }
            var task: TaskSpec = services[index].spec.task
            task.container.host.deviceRequests.removeAll(where: reservation.requests.contains)
            if reservation.count > 0, !task.reservations.generic.contains(where: { $0.kind == Self.gpuResource }) {
                task.reservations.generic.append(
                    GenericResource(kind: Self.gpuResource, amount: .count(reservation.count)))
                task.reservations.generic.sort { $0.kind < $1.kind }
            }
            services[index].spec.task = task
            warnings += reservation.warnings
        }
    }
}

extension ServicePlan {
    /// Whether it asks for devices only by keys that versions before 0.10.0 ignored.
    public var hasOnceIgnoredDevices: Bool {
        !spec.task.container.host.deviceRequests.isEmpty && gpuReservation == nil
    }

    /// Treats its devices like a default, which a running service gets when its tasks are replaced anyway.
    public mutating func deferDevices() {
        var stated: ServiceSpec = defaults?.stated ?? spec
        stated.task.container.host.deviceRequests = []
        defaults = FilledDefaults(
            stated: stated, filled: defaults?.filled ?? spec, leavesRestartOpen: defaults?.leavesRestartOpen ?? false)
    }
}
