import ClusterModel
import Compose
import Crypto
import Deploying
import Primitives
import StackClient

/// Digests all that a commit asks of its stack. Two commits with the same digest differ only in files that the stack
/// does not use. Pure.
enum CommitDigest {
    /// - Parameters:
    ///   - builds: the digests of the builds' inputs, by image name.
    ///   - shipped: git's entries for the source of a bind; nil if it cannot be found.
    /// - Returns: nil if the commit's files alone do not decide a build or a bind.
    static func of(_ plan: StackPlan, builds: [String: String], shipped: (RelativeBind) -> [CommitTree.Entry]?)
        -> String?
    {
        var hash = SHA256()
        func add(_ bytes: [UInt8]) {
            hash.update(data: Array("\(bytes.count):".utf8))
            hash.update(data: bytes)
        }
        func add(_ texts: String...) { add(Array(texts.map { "\($0.utf8.count):\($0)" }.joined().utf8)) }
        for (service, rest) in zip(plan.services, plan.servicesWithoutShippedBinds) {
            add("service", "\(service.choosesEndpointMode)")
            // A new default alone is no reason to undo changes by hand.
            let spec: ServiceSpec = service.defaults?.withheld(from: rest.spec) ?? rest.spec
            add(spec.serialized())
            if service.defaults == nil { add("no defaults") }
            if service.build != nil {
                guard let inputs = builds[service.spec.task.container.image] else { return nil }
                add("build", inputs)
            }
            for use in service.networks {
                add("network", use.network, use.aliases.joined(separator: ","), use.address?.description ?? "")
            }
            for (kind, uses) in [("secret", service.secrets), ("config", service.configs)] {
                for use in uses { add(kind, use.name, use.target, "\(use.uid):\(use.gid):\(use.mode)") }
            }
            for other in service.dependencies {
                add("dependency", other.service, "\(other.condition) \(other.restarts) \(other.isRequired)")
            }
            if let hook = service.procedure.hook { add(hook.job(for: spec, hasTasks: false).serialized()) }
            for bind in service.relativeBinds {
                guard let entries = shipped(bind), !bind.asksToWrite else { return nil }
                let isReadOnly = service.spec.task.container.mounts.contains { $0.target == bind.target && $0.readOnly }
                add("bind", bind.target, "\(isReadOnly)")
                for entry in entries { add(entry.path, entry.mode, entry.object) }
            }
        }
        for case .created(let spec) in plan.networks { add(spec.serialized()) }
        for (kind, payloads) in [("secrets", plan.secrets), ("configs", plan.configs)] {
            for payload in payloads {
                add(kind, payload.name, "\(payload.isTemplate)")
                guard case .created(let labels, let data, _) = payload.source else { continue }
                add(data)
                for (name, value) in labels.sorted(by: { $0.key < $1.key }) { add(name, value) }
            }
        }
        return CommitBuilds.digest(of: Array(hash.finalize()))
    }
}
