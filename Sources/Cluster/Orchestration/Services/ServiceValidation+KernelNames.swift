import ClusterModel
import Primitives

extension ServiceValidation {
    /// Rejects names that every node would reject. Names already in the spec are accepted, since older versions left
    /// this check to the nodes.
    static func checkKernelNames(_ container: ContainerSpec, _ existing: ContainerSpec?) throws(Failure) {
        let capabilities = Set((existing?.capabilitiesAdded ?? []) + (existing?.capabilitiesDropped ?? []))
        for name in container.capabilitiesAdded + container.capabilitiesDropped where !capabilities.contains(name) {
            if let fault = KernelNames.fault(ofCapability: name) { throw refuse("ContainerSpec: \(fault)") }
        }
        let limits = Set((existing?.ulimits ?? []).map(\.name))
        for limit in container.ulimits where !limits.contains(limit.name) {
            if let fault = KernelNames.fault(ofResourceLimit: limit.name) { throw refuse("ContainerSpec: \(fault)") }
        }
    }
}
