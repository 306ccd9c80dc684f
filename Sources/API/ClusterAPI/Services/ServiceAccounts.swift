import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import ImageAPI
import LoopCore
import Primitives

/// Chooses the account that a spec stores. Nodes of every version send it to the registry of that spec's image, so it
/// must be one of that registry.
extension Exchange {
    /// The request's account, or else the one that the service has, or has had, at the image's registry.
    ///
    /// - Parameter service: nil for a new service.
    func account(for spec: ServiceSpec, of service: Service?, in tables: ClusterTables, warnings: inout [String])
        throws(Failure) -> RegistryAuth?
    {
        let image = spec.task.container.image
        let registry = RegistryLogin.registry(ofImage: image)
        if let given = try sentCredentials() {
            let named = given.serverAddress
            // Clients also fill in a default, so the address counts only where the service has had an account.
            let isLeftOver = service.map(tables.containers(everOf:))?.contains {
                $0.registryAuth != nil && RegistryLogin.isServer(named, ofImage: $0.image)
            }
            if isLeftOver != true || given.isAnonymous || named.isEmpty || RegistryLogin.isServer(named, ofImage: image)
            {
                return given.stored
            }
            warnings.append(
                "the request's account is for \(RegistryLogin.registry(ofServer: named)), so it is not sent "
                    + "to \(registry): if it is valid there, name that registry as its serveraddress")
        }
        guard let service else { return nil }
        let source: ContainerSpec?
        switch query["registryAuthFrom"] {
        case nil, "spec": source = service.spec.task.container
        case "previous-spec": source = service.previousSpec?.withAccount(of: service).task.container
        case let other?:
            throw Failure(.invalidArgument, "registryAuthFrom: \"\(other)\" is not one of spec, previous-spec")
        }
        if let source, RegistryLogin.registry(ofImage: source.image) == registry { return source.registryAuth }
        if let earlier = tables.latestAccount(of: service, for: image) { return earlier }
        if let source, source.registryAuth != nil, tables.cluster?.login(ofImage: image) == nil {
            warnings.append(
                "the account of service \(spec.name) is for \(RegistryLogin.registry(ofImage: source.image)), so it is not "
                    + "sent to \(registry): if \(image) needs an account, repeat the command with --with-registry-auth")
        }
        return nil
    }
}

extension APICredentials {
    /// The credentials as a service's spec stores them for the nodes; nil without an identity token, user name or
    /// password.
    fileprivate var stored: RegistryAuth? {
        // The user name `<token>` marks an identity token, for Docker's credential helpers and for the nodes' image
        // stores.
        if !identityToken.isEmpty { return RegistryAuth(username: "<token>", password: identityToken) }
        return username.isEmpty && password.isEmpty ? nil : RegistryAuth(username: username, password: password)
    }
}
