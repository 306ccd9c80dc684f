import ClusterModel
public import ClusterState
import Deploying
import NodeExchange
import Orchestration
public import Primitives
public import SourceSchema

extension ImageCheck {
    /// Adds what an update of the stack would back up and leave out, and what it waits for.
    ///
    /// - Parameter images: those of ``Services``, in the same order.
    public mutating func describeUpdate(
        of images: [WatchedImage], ofStack stack: String, in tables: ClusterTables, now: Timestamp
    ) {
        let saved = tables.saves(ofStack: stack).map { save -> String in
            let (name, volumes) = (save.order.volume, save.node.description?.volumes)
            let target = volumes?.named(name)?.data?.target ?? ""
            return name.hasPrefix("/") ? name : target.isEmpty ? "volume \(name)" : "the unnamed volume at \(target)"
        }
        (Saved, Unsaved) = (Set(saved).sorted(), tables.unsavedData(ofStack: stack))
        for (index, image) in images.enumerated() {
            Services[index].LeftOutBecause = image.reasonToLeaveOut(in: tables)
            let run = tables.imageUpdates.runs.last { $0.services.contains(image.name) }
            if run?.deployment == nil { Services[index].WaitsFor = run?.obstacle(in: tables, now: now) }
        }
    }
}

extension WatchedImage {
    /// Why an update of the whole stack skips the service. A schedule of its own outweighs an opt-out.
    fileprivate func reasonToLeaveOut(in tables: ClusterTables) -> String? {
        let spec = service.spec
        if spec.updateSchedule == nil {
            if spec.optsOutOfUpdates { return "it has x-auto-update: false" }
            if let label = spec.watchtowerOptOut { return "it has the label \(label)" }
        }
        if spec.mode.isJob, spec.schedule == nil { return "it is a job without a schedule, which would run again" }
        // The services that depend on a migration need its new version.
        let tasks = tables.tasks(of: service.id, desiring: .running)
        if spec.isSetUp, !tasks.isEmpty, tasks.allSatisfy({ $0.status.state == .complete }),
            !tables.services(ofStack: spec.stack ?? "").contains(where: { $0.spec.dependencyNames.contains(name) })
        {
            return "it has run to its end, and would run again"
        }
        return hold?.reason
    }
}
