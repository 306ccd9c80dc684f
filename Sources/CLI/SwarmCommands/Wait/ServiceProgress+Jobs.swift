import DockerSchema

extension ServiceProgress {
    /// The progress of a job's newest run. Once the run is complete, it stays complete.
    ///
    /// - Parameter expectsRun: whether the user requested a run. Otherwise a job that waits for its schedule counts as
    ///   converged, whatever the result of its last run.
    init(_ service: Docker.Service, _ job: Docker.JobStatus, tasks: [Docker.Task], expectsRun: Bool) {
        let own = tasks.filter { $0.JobIteration?.Index == job.JobIteration.Index }
        let places = Dictionary(grouping: own, by: TaskListing.place)
        let unfinished = places.filter { !$0.value.contains { $0.Status.State == "complete" } }
        let complete = places.count - unfinished.count
        // A global job creates all its tasks at once.
        let goal =
            service.Spec.Mode?.ReplicatedJob.map { Int(clamping: $0.TotalCompletions ?? 1) } ?? max(1, places.count)
        running = own.filter { $0.Status.State == "running" }.sorted { ($0.Slot ?? 0, $0.ID) < ($1.Slot ?? 0, $1.ID) }
        summary = "\(complete)/\(goal) complete" + (running.isEmpty ? "" : ", \(running.count) running")
        problems = unfinished.sorted { $0.key < $1.key }.compactMap { place, tasks in
            let failed = tasks.filter { $0.Status.Err?.isEmpty == false }
            return failed.max { $0.CreatedAt < $1.CreatedAt }.map { "\(place): \($0.Status.Err ?? "")" }
        }
        outcome = "\(complete) complete"
        verdict = complete >= goal ? .converged : .working
        isJob = true
        completed = complete
        guard let update = service.UpdateStatus, let message = update.Message else { return }
        switch update.State {
        case "paused": verdict = .failed(message)
        case "completed":
            isIdle = true
            // The completions may be from an earlier run.
            if !expectsRun { completed = 0 }
            verdict = expectsRun && complete < goal ? .failed(message) : .converged
            outcome = complete > 0 && expectsRun ? "\(outcome); \(message)" : message
        default: break
        }
    }
}
