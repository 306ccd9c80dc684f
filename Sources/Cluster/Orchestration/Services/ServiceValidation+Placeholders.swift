import ClusterModel
import Primitives

extension ServiceValidation {
    /// Rejects invalid templates, as Docker does. Those already in the spec are accepted, since older versions passed
    /// them to the program as is.
    static func checkPlaceholders(_ spec: ServiceSpec, _ existing: ContainerSpec?) throws(Failure) {
        let templates = spec.task.container.templates
        if templates.isEmpty { return }
        let known = Set(existing?.templates ?? [])
        for text in templates where !known.contains(text) {
            if let fault = ContainerSpec.fault(inTemplate: text) { throw refuse("ContainerSpec: \(fault)") }
        }
        // A template may expand a long label many times.
        let (bytes, limit) = (spec.task.estimatedBytes + spec.bytesOfLabelsInTask, OrchestrationLimits.taskSpecBytes)
        if bytes > limit {
            throw refuse(
                "service \"\(spec.name)\": its tasks' spec takes about \(bytes) bytes with the labels that its texts ask for, the "
                    + "limit is \(limit): use configs for large data")
        }
    }
}
