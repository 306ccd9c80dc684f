import ClusterModel
import DeviceInterface
import LinuxSystem
import Synchronization

/// Follows this node's CDI files, which it parses again only after one of them has changed.
package final class DeviceWatch: Sendable {
    /// The ``NodeDescription/deviceNames`` and ``NodeDescription/deviceFaults`` of this node.
    package struct Report: Equatable, Sendable {
        package var names: [String] = []
        package var faults: [String] = []
    }

    private let folders: DeviceFolders = DeviceFolders()
    private let known: Mutex<(stamp: DeviceFolders.Stamp?, report: Report)> = Mutex((nil, Report()))

    package init() {}

    package var current: Report {
        known.withLock { known in
            let stamp: DeviceFolders.Stamp = folders.stamp
            if stamp == known.stamp { return known.report }
            let catalog: DeviceCatalog = folders.read()
            known.stamp = stamp
            known.report = Report(
                names: Array(catalog.names.prefix(DeviceRequest.maximumCount)),
                faults: catalog.faults.prefix(DeviceRequest.maximumFaults).map(\.description))
            return known.report
        }
    }

    /// - Throws: `CancellationError`.
    func awaitChange(of report: Report) async throws {
        repeat { try await PollTimer.wait(WorkerLimits.deviceWatchInterval) } while current == report
    }
}
