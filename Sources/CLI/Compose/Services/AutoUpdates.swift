import ClusterModel
import Primitives

/// `x-auto-update`, of a service or at the top of the files. It is translated into a service label.
extension StackReader {
    static let autoUpdateKey = "x-auto-update"

    mutating func scheduleUpdates(of services: inout [ServicePlan], in root: Field) {
        let common = root.written(Self.autoUpdateKey).flatMap { updateSchedule($0) }
        for index in services.indices {
            let own = root["services"]?[services[index].key]?.written(Self.autoUpdateKey)
            var schedule = services[index].spec.labels[ImageUpdates.label] ?? common
            if let own { schedule = updateSchedule(own) }
            guard let schedule else { continue }
            if services[index].build == nil {
                services[index].spec.labels[ImageUpdates.label] = schedule
            } else if let own {
                diagnostics.warn("\(own.path) is ignored: the service's image is built", at: own.keyPlace, cause: .hint)
            }
        }
    }

    /// Nil for `false`. Other values are only a hint, since a file may have had the key for another tool.
    private mutating func updateSchedule(_ field: Field) -> String? {
        let text = field.element.text ?? ""
        if Scalars.bool(text) == false { return nil }
        do throws(Failure) {
            return try CronExpression(text).text
        } catch {
            diagnostics.warn("\(field.path) is ignored: \(error.message)", at: field.keyPlace, cause: .hint)
            return nil
        }
    }
}
