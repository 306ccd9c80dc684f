import Consensus
import Primitives

/// A background snapshot write, like that of `SnapshotJob`: one disk operation at a time, at its own pace, while the
/// log is in use.
final class AsideWriting {
    let metadata: SnapshotMetadata
    private let bytes: Int
    /// The snapshot's size once it is durable, or the error.
    private(set) var outcome: Result<Int, any Error>?
    private weak var process: ManagerProcess?
    private var operations: ArraySlice<DiskOperation>
    /// The longest pause after an operation. It differs per write, so that a received snapshot may overtake a local
    /// one.
    private let pace: Microseconds

    init(_ metadata: SnapshotMetadata, _ operations: [DiskOperation], bytes: Int, by process: ManagerProcess) {
        self.metadata = metadata
        self.bytes = bytes
        self.operations = operations[...]
        self.process = process
        let chance = process.world.chance
        pace = chance.percent(40) ? 0 : chance.pick(0...process.world.options.snapshotPaceMicroseconds)
    }

    func goOn(after cost: Microseconds) {
        guard let world = process?.world else { return }
        let rest = world.chance.pick(0...pace)
        world.scheduler.after(cost + rest) { [self] in
            guard let process, !process.isOver else { return }
            // The whole process is paused.
            if process.pausedUntil > world.now { return goOn(after: process.pausedUntil - world.now) }
            guard let operation = operations.popFirst() else {
                outcome = .success(bytes)
                return
            }
            try perform(operation, of: process)
        }
    }

    private func perform(_ operation: DiskOperation, of process: ManagerProcess) throws {
        let disk = process.manager.disk
        do throws(Failure) {
            goOn(after: try disk.perform(operation))
        } catch {
            if disk.trouble == .powerLost { return try process.world.ended(process.manager, error) }
            // Reset, since `trouble` describes failures of the Raft thread's own operations.
            disk.trouble = nil
            outcome = .failure(error)
        }
    }
}
