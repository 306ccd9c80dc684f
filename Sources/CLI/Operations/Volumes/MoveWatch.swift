package import DockerSchema
import SwarmClient

/// Decides from the polls of a move what `volume move` shows, and when it ends. Pure.
package struct MoveWatch {
    package enum Verdict: Hashable {
        case goOn
        case done
        case failed(String)
    }

    /// The newest record.
    package private(set) var move: Docker.VolumeTransfer
    /// When the present run of faults began.
    private var faultSince: Duration?

    package init(_ move: Docker.VolumeTransfer) { self.move = move }

    /// `volume data`, or `volumes a, b`.
    package var subject: String {
        (move.Volumes.count == 1 ? "volume " : "volumes ") + move.Volumes.joined(separator: ", ")
    }

    /// Says what the move costs, before it starts.
    package var announcement: [String] {
        let size = move.TotalBytes.map(Humanize.size) ?? "size unknown"
        var lines = ["Moving \(subject) (\(size)) from \(move.Source) to \(move.Target)"]
        if move.Phase == .takenOver {
            let time = move.DataTime.map { " of " + LocalTime.text($0, now: LocalTime.now) } ?? ""
            lines = [
                "Taking the standby copy\(time) of \(subject) on \(move.Target): later writes on \(move.Source) are left behind"
            ]
        }
        let tasks = move.Tasks.map(\.Name).joined(separator: ", ")
        return lines + [tasks.isEmpty ? "No task restarts" : "These tasks restart on \(move.Target): \(tasks)"]
    }

    /// Says which data the target keeps under another name, to make room for the copy.
    ///
    /// - Parameter list: the cluster's volumes of the move's names.
    package func asideNotices(_ list: Docker.ClusterVolumeList) -> [String] {
        let own = list.Volumes.filter { $0.NodeID == move.TargetID }.map(\.Name)
        let former = list.Transfers.filter { $0.Phase == .switched && $0.SourceID == move.TargetID }.flatMap(\.Volumes)
        return move.Volumes.filter((own + former).contains).map { name in
            "\(move.Target) still has a volume \(name), and keeps it as \(name)-aside-TIME until you remove it there"
        }
    }

    /// Says how to follow and cancel a move that the command no longer waits for.
    package var advice: String {
        let follow = "`swarmctl volume ls --cluster` shows how far it is"
        guard move.Phase == .copying || move.Phase == .switching, let name = move.Volumes.first else { return follow }
        return follow + ", and `swarmctl volume move --cancel \(move.Source)/\(name)` cancels it"
    }

    /// - Parameter hasAmounts: whether to include figures, which change with every poll.
    package func line(hasAmounts: Bool) -> String {
        var left = ""
        if hasAmounts, let bytes = move.bytesLeft, let total = move.TotalBytes {
            left = ": \(Humanize.size(bytes)) of \(Humanize.size(total)) left"
        }
        switch move.Phase {
        case .standby, .copying, .cancelled: return "copying to \(move.Target)" + left
        case .switching:
            return (move.Tasks.isEmpty ? "copying the rest" : "stopping the tasks, and copying the rest") + left
        case .switched, .finished, .takenOver: return "starting the tasks on \(move.Target)"
        }
    }

    /// - Parameter time: from a monotonic clock.
    package mutating func note(_ record: Docker.VolumeTransfer, at time: Duration) -> Verdict {
        move = record
        switch move.Phase {
        case .cancelled, .standby:
            let reason = move.Fault ?? "it was cancelled"
            return .failed("the move was given up: \(reason). The data stays on \(move.Source)")
        case .finished: return .done
        case .switched, .takenOver: if move.Tasks.allSatisfy(\.RunsOnTarget) { return .done }
        case .copying, .switching: break
        }
        return note(fault: move.Fault, at: time)
    }

    package mutating func note(fault: String?, at time: Duration) -> Verdict {
        guard let fault else {
            faultSince = nil
            return .goOn
        }
        let since = faultSince ?? time
        faultSince = since
        guard time - since >= .seconds(CommandLimits.moveFaultSeconds) else { return .goOn }
        return .failed(
            "the move of \(subject) has made no progress for \(CommandLimits.moveFaultSeconds) s: \(fault)\n"
                + "The cluster goes on trying: \(advice)")
    }

    /// Judges a move whose record is gone, by where its volumes are.
    package func verdict(among volumes: [Docker.ClusterVolume]) -> Verdict {
        func names(on node: String) -> Set<String> { Set(volumes.filter { $0.NodeID == node }.map(\.Name)) }
        if names(on: move.TargetID).isSuperset(of: move.Volumes) { return .done }
        return .failed("the move has ended without \(subject) on \(move.Target): see `swarmctl volume ls --cluster`")
    }
}
