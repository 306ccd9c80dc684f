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
        let fields: [String: Field] = Field.index(of: root["services"])
        for index in services.indices {
            let service = fields[services[index].key]
            let own = service?.written(Self.autoUpdateKey)
            let stated = services[index].spec.labels[ImageUpdates.label]
            var optsOut = Scalars.bool(own?.element.text ?? "") == false
            for place in [service?["deploy"], service?["deploy"]?["update_config"]] {
                guard let field = place?.written(Self.autoUpdateKey) else { continue }
                // A service must not be updated against its file's evident wish.
                let declines = own == nil && Scalars.bool(field.element.text ?? "") == false
                if declines { optsOut = true }
                warnMisplaced(
                    field, (declines ? "applies, but" : "is ignored:") + " it belongs directly below the service")
            }
            if optsOut {
                services[index].spec.labels[ImageUpdates.label] = nil
                services[index].spec.labels[ServiceSpec.manualUpdatesLabel] = "true"
                continue
            }
            var schedule = stated ?? (services[index].spec.optsOutOfUpdates ? nil : common)
            if let own { schedule = updateSchedule(own) }
            guard let schedule else { continue }
            if own == nil, stated == nil, let service, let label = services[index].spec.watchtowerOptOut {
                diagnostics.warn(
                    "\(service.path): x-auto-update skips it, because it has the label \(label)", at: service.keyPlace,
                    cause: .hint)
            } else if services[index].build == nil {
                services[index].spec.labels[ImageUpdates.label] = schedule
            } else if let own {
                diagnostics.warn("\(own.path) is ignored: the service's image is built", at: own.keyPlace, cause: .hint)
            }
        }
    }

    /// Unlike ``Diagnostics/misspelt(_:advice:cause:isOurs:)``, it does not stop a deployment: another tool may read the key.
    private mutating func warnMisplaced(_ field: Field, _ text: String) {
        diagnostics.warn("\(field.path) \(text)", at: field.keyPlace, cause: .hint)
    }

    /// Nil for `false`. Other values are only a hint, since a file may have had the key for another tool.
    private mutating func updateSchedule(_ field: Field) -> String? {
        if Scalars.bool(field.element.text ?? "") == false { return nil }
        do throws(Failure) {
            guard let text = field.element.text else {
                throw Failure(.invalidArgument, "it takes one schedule, such as \"0 4 * * 0\", or false")
            }
            return try CronExpression(text).text
        } catch {
            diagnostics.warn("\(field.path) is ignored: \(error.message)", at: field.keyPlace, cause: .hint)
            return nil
        }
    }
}
