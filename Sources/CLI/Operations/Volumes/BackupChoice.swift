package import DockerSchema
import Primitives
import StackClient
package import SwarmClient

extension EngineClient {
    /// Lets a slot's mount continue with a backup. The backup is restored under another name first, so that a running
    /// task stops only once its next data is complete.
    ///
    /// - Parameters:
    ///   - query: names the mount, as for `useVolume`.
    ///   - restore: restores the volume `NODE/NAME` under the new name, or in a dry run only checks that.
    package func useBackup(
        _ query: [(String, String)], isDryRun: Bool, restore: (_ volume: String, _ name: String) async throws -> Void
    ) async throws -> Docker.VolumeChosen {
        let plan: Docker.VolumeChosen = try await useVolume(query + [("empty", "1"), ("dry-run", "1")])
        let name = "\(plan.Volume)-restored-\(LocalTime.now.rfc3339.prefix(19).filter { $0.isNumber || $0 == "T" })"
        try await restore("\(plan.NodeID)/\(plan.Mount.Volume)", name)
        if isDryRun { return plan }
        let force: [(String, String)] = query.filter { $0.0 == "force" }
        let choice: [(String, String)] = plan.Mount.query + [("volume", "\(plan.NodeID)/\(name)")] + force
        let end = ContinuousClock.now + .seconds(CommandLimits.volumeReportSeconds)
        while true {
            do {
                return try await useVolume(choice)
            } catch let failure as CommandFailure where failure.httpStatus == 404 && ContinuousClock.now < end {
                try await Task.sleep(for: .milliseconds(CommandLimits.movePollMilliseconds))
            } catch var failure as CommandFailure {
                let again: String = Remedy.useVolume(plan.Mount.slotName, "\(plan.Node)/\(name)")
                failure.message += "\nThe backup is restored: \(again) tries again"
                throw failure
            }
        }
    }
}
