import ClusterModel
import ClusterState
import Updating

/// Checks that an image which fails late is taken back, that a sound one stays through the faults of others, and that
/// the receivers hear of each once, whichever leaders watch it.
struct ProbationChecker {
    private var notices: [ImageNotice] = []

    mutating func note(_ new: [ImageNotice]) { notices += new }

    /// - Parameter published: the newest digest of each image. The first one was `sha256:0`.
    func checkEnd(_ tables: ClusterTables, published: [String: String], hadOutage: Bool, _ coverage: CoverageCounter)
        throws(Violation)
    {
        guard tables.imageUpdates.runs.isEmpty, tables.imageUpdates.watched.isEmpty else {
            throw .liveness("an update of images does not end")
        }
        for (image, digest) in published.sorted(by: { $0.key < $1.key }) where digest != "sha256:0" {
            let isBroken = digest.hasSuffix("late")
            let stays = tables.services.sorted.contains { $0.spec.task.container.image == "\(image)@\(digest)" }
            if isBroken, stays { throw .safety("\(image) keeps an image that crashes late") }
            if !isBroken, !stays { throw .safety("\(image) has lost a sound image") }
            let heard = notices.filter { $0.image == image }.map(\.kind)
            guard heard == [isBroken ? .failed : .updated] else {
                throw .safety("the receivers have heard \(heard) of \(image) at \(digest)")
            }
            if isBroken { coverage.note(.lateFailureTakenBack) }
        }
        if hadOutage { coverage.note(.probationOutlivedOutage) }
    }
}
