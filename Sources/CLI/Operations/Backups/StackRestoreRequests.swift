import Deploying
package import DockerSchema
import LinuxSystem
import Primitives
import StackClient
package import SwarmClient

extension EngineClient {
    package func restores(ofStack name: String) async throws -> [Docker.StackRestoreReport] {
        try await get(["stacks", name, "restore"])
    }

    package func restore(stack name: String, _ query: [(String, String)], isDryRun: Bool) async throws
        -> Docker.StackRestoreReport
    {
        do {
            return try await post(["stacks", name, "restore"], query + (isDryRun ? [("dry-run", "1")] : []))
        } catch var failure as CommandFailure {
            failure.message = BackupAnswer.withLocalTimes(failure.message)
            throw failure
        }
    }

    /// - Returns: the report once the restore is done or has failed.
    package func awaitRestore(_ number: UInt64, ofStack name: String, onStep: (String) -> Void) async throws
        -> Docker.StackRestoreReport
    {
        var shown = ""
        while let report = try await restores(ofStack: name).first(where: { $0.Number == number }) {
            if report.State != .running { return report }
            if report.Status != shown { onStep(BackupText.printable(report.Status)) }
            shown = report.Status
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
        throw CommandFailure("the cluster no longer knows the restore \(number) of stack \(name)")
    }

    /// Watches the stack's services start on the restored data.
    ///
    /// - Parameter failing: those of the answer that began the restore.
    /// - Returns: a warning for each of these that is still not up.
    package func awaitServices(
        after report: Docker.StackRestoreReport, ofStack name: String, failing: [String]?, timeout: Duration?,
        showsMistakes: Bool
    ) async throws -> [String] {
        var wait = RestoreWait(self, stack: name, timeout: timeout, neighbours: failing, showsMistakes: showsMistakes)
        var watch = try await wait.poll()
        while watch.verdict == .waiting {
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
            watch = try await wait.poll()
        }
        let reasons = watch.open.map { "\($0.name): \(BackupText.printable($0.reason))" }
        if watch.verdict == .converged { return reasons.map { "\($0); it was failing before the restore too" } }
        var failure = await wait.failure("the data is restored", images: report.ChangedImages)
        failure.message +=
            "\nThe restored data stays. To undo this: swarmctl stack restore \(name) --undo \(report.Number)"
        throw failure
    }
}
