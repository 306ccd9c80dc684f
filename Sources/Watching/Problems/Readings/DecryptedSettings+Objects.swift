package import Access
package import ClusterModel
package import ClusterState

extension Service {
    package var decryptedSettings: DecryptedSettings { DecryptedSettings(spec.labels, previousSpec?.labels ?? [:]) }
}

extension ClusterTask {
    /// A task that 0.5.0 has deployed has no list of its own, so its service's counts too.
    package func decryptedSettings(in tables: ClusterTables?) -> DecryptedSettings {
        let service = tables?.services[serviceID]
        return DecryptedSettings(
            spec.container.labels, service?.spec.labels ?? [:], service?.previousSpec?.labels ?? [:])
    }
}
