package import ClusterModel
import ContainerRuntime
import DeviceInterface
import LaunchProtocol
import LinuxSystem
import Logging
import Primitives

/// The edits of this node's CDI files for one container. They are read for each container that is created, because their
/// paths change with the driver, and their device numbers with a boot.
struct RequestedDevices: Sendable {
    private let edits: ContainerEdits
    private let devices: [LaunchDevice]
    private let rules: [DeviceRule]

    /// Blocks.
    ///
    /// - Throws: ``Failure`` naming what the node lacks, and the remedy.
    init(_ requests: [DeviceRequest], in catalog: DeviceCatalog) throws(Failure) {
        let offered: [String] = catalog.names
        if let name = requests.firstMissing(among: offered) {
            let remedy: String = DeviceRequest.remedy(forMissing: name, among: offered)
            let fault: String = catalog.faults.first.map { "; it cannot use \($0)" } ?? ""
            throw Failure(.failedPrecondition, "this node has no device \(name): \(remedy)\(fault)")
        }
        let names: [String] = requests.flatMap { $0.names(among: offered) }
        edits = try catalog.edits(for: names)
        do throws(Failure) {
            let found: (devices: [LaunchDevice], rules: [DeviceRule]) = try edits.devicesOnThisNode()
            devices = found.devices
            rules = found.rules
        } catch {
            let tool: String =
                names.contains { $0.hasPrefix(DeviceRequest.nvidiaKind + "=") }
                ? "systemctl restart nvidia-cdi-refresh, or with a toolkit before 1.18 nvidia-ctk cdi generate"
                : "its vendor's tool"
            throw Failure(error.code, "\(error.message): load the driver, and write the file again with \(tool)")
        }
    }

    static func find(_ requests: [DeviceRequest]) async throws -> RequestedDevices {
        try await OwnThread.run("devices") { try RequestedDevices(requests, in: DeviceFolders().read()) }
    }

    func apply(to configuration: inout ContainerConfiguration) {
        // The first device for a path wins.
        configuration.devices = devices + configuration.devices
        configuration.deviceRules += rules
        configuration.environment = edits.environment(over: configuration.environment)
        configuration.additionalGroups += edits.groups.map { String($0) }
        configuration.deviceNames = edits.names
        configuration.driverMounts = edits.mounts
        configuration.hooks = edits.hooks
    }
}

extension ClusterTask {
    /// The spec's requests, and one for each of the task's generic resources that has a device's name.
    ///
    /// - Parameter environment: the container's, with its image's. It only counts for `runtime: nvidia`.
    package func deviceRequests(environment: [String]) -> [DeviceRequest] {
        let prefix: String = DeviceRequest.visibleVariable + "="
        let visible: String? = environment.last { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
        let units: [DeviceRequest] = genericResources.flatMap { resource -> [DeviceRequest] in
            guard case .named(let names) = resource.amount else { return [] }
            return names.compactMap(DeviceRequest.init(qualifiedName:))
        }
        // An image's `all` must not widen a reserved card to those of other tasks.
        let hasCard: Bool = units.contains { $0.kind == DeviceRequest.nvidiaKind }
        return spec.container.host.deviceRequests.compactMap { $0.settled(byVisible: hasCard ? nil : visible) } + units
    }
}

extension ContainerHost {
    /// Waits for devices whose driver or CDI file comes later than swarmd, as after a boot. Once swarmd has run for
    /// ``WorkerLimits/lateDeviceTime``, it returns at once, and the container's creation fails.
    ///
    /// - Parameter goesOn: receives what is missing, and returns whether to keep waiting.
    package func awaitDevices(
        _ requests: [DeviceRequest], of name: String, _ goesOn: @Sendable (String) async -> Bool
    ) async throws {
        var isLogged: Bool = false
        while !requests.isEmpty, Clock.now < begun + WorkerLimits.lateDeviceTime {
            do {
                _ = try await RequestedDevices.find(requests)
                return
            } catch let failure as Failure {
                guard await goesOn(failure.message) else { return }
                if !exchange(&isLogged, with: true) { log.warning("container \(name) waits for a device: \(failure)") }
            }
            try await Clock.sleep(for: WorkerLimits.lateDeviceInterval)
        }
    }
}
