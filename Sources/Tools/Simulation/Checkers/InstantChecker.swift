import ClusterModel

/// Checks that a task's volumes show one instant. A container writes to all of its volumes in one step, and a start
/// must find such a step in all of them or in none.
struct InstantChecker {
    private struct Part {
        let origin: WriteHistory.Write
        let write: WriteHistory.Write
    }

    /// The steps that wrote to several volumes, by each of their writes.
    private var steps: [WriteHistory.Write: [Part]] = [:]

    /// - Parameter contents: a container's volumes, each with the step as its last write.
    mutating func noteStep(in contents: [WriteHistory]) {
        guard contents.count > 1 else { return }
        let parts = contents.map { Part(origin: $0.origin, write: $0.lastWrite) }
        for part in parts { steps[part.write] = parts }
    }

    /// Operators restore and choose data for one volume at a time, and a disk may go back in time. Only the steps since
    /// then count.
    func checkStart(on folders: [SimulatedVolumes.Folder], _ coverage: CoverageCounter) throws(Violation) {
        for folder in folders where !folder.isFromSnapshot {
            guard let step = folder.content.writes.reversed().lazy.compactMap({ steps[$0] }).first else { continue }
            for other in folders where other.content.origin != folder.content.origin && !other.isFromSnapshot {
                guard let write = step.first(where: { $0.origin == other.content.origin })?.write,
                    write.number > max(folder.creation, other.creation)
                else { continue }
                guard other.content.writes.reversed().contains(write) else {
                    throw .safety(
                        "the volumes of a task show different instants: \(folder.volume.name) has \(folder.content), "
                            + "and \(other.volume.name) has \(other.content)")
                }
                coverage.note(.startedOnOneInstant)
            }
        }
    }
}
