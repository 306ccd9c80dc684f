import ClusterModel
import Primitives

extension ServiceReader {
    /// Reads `x-schedule: "0 3 * * *"`, or a map. Docker's client drops extension keys, so it is translated into
    /// labels, which work with both clients.
    mutating func readSchedule(_ schedule: Field) throws(ComposeError) {
        var labels: [JobSchedule.Label: String] = [:]
        if case .map = schedule.element.content {
            for field in try schedule.members() where !field.element.isNull {
                switch field.key {
                case "cron": labels[.times] = try field.nonEmptyText()
                case "timezone": labels[.timeZone] = try field.nonEmptyText()
                case "concurrency": labels[.concurrency] = try field.nonEmptyText()
                case "timeout": labels[.timeout] = try field.nonEmptyText()
                case "history":
                    let history = try field.integer(UInt64.self)
                    labels[.history] = String(history)
                default:
                    throw ComposeError(
                        "\(field.path) is not one of cron, timezone, concurrency, timeout, history", at: field.keyPlace)
                }
            }
        } else {
            labels[.times] = try schedule.nonEmptyText()
        }
        if service["deploy"]?["mode"]?.element.isNull ?? true, case .replicated(let replicas) = spec.mode {
            spec.mode = .replicatedJob(completions: replicas, concurrent: replicas)
        }
        guard spec.mode.isJob else {
            throw ComposeError(
                "\(schedule.path) is only for jobs: set deploy.mode to replicated-job or global-job, or omit deploy.mode",
                at: schedule.keyPlace)
        }
        for (label, text) in labels { spec.labels[label.rawValue] = text }
        do throws(Failure) {
            _ = try JobSchedule(labels: spec.labels)
        } catch { throw ComposeError("\(schedule.path): \(error.message)", at: schedule.place) }
    }
}
