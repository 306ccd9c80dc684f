import ClusterModel
import Primitives

/// `x-auto-update`, of a service or at the top of the files. It is translated into a service label.
extension StackReader {
    static let autoUpdateKey = "x-auto-update"

    mutating func scheduleUpdates(of services: inout [ServicePlan], in root: Field) {
        let common = root.written(Self.autoUpdateKey).flatMap { updateSchedule($0) }
        if let field = root["services"]?.written(Self.autoUpdateKey), field.element.text != nil {
            warnMisplaced(field, "is ignored: it belongs at the file's top, or directly below a service")
        }
        for index in services.indices {
            let service = root["services"]?[services[index].key]
            let own = service?.written(Self.autoUpdateKey)
            var schedule = services[index].spec.labels[ImageUpdates.label] ?? common
            for place in [service?["deploy"], service?["deploy"]?["update_config"]] {
                guard let field = place?.written(Self.autoUpdateKey) else { continue }
                // A service must not be updated against its file's evident wish.
                let declines = own == nil && Scalars.bool(field.element.text ?? "") == false
                if declines { schedule = nil }
                warnMisplaced(
                    field, (declines ? "applies, but" : "is ignored:") + " it belongs directly below the service")
            }
            if let own { schedule = updateSchedule(own) }
            guard let schedule else { continue }
            if services[index].build == nil {
                services[index].spec.labels[ImageUpdates.label] = schedule
            } else if let own {
                diagnostics.warn("\(own.path) is ignored: the service's image is built", at: own.keyPlace, cause: .hint)
            }
        }
    }

    /// Unlike ``Diagnostics/misspelt(_:advice:cause:)``, it lets the edition accept the file, as earlier releases did.
    private mutating func warnMisplaced(_ field: Field, _ text: String) {
        diagnostics.warn("\(field.path) \(text)", at: field.keyPlace, cause: .hint)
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
