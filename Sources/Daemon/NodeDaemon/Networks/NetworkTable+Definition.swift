import ClusterModel
import DockerSchema
import Primitives

extension NetworkTable {
    /// Adds a new container to the networks in its definition.
    ///
    /// - Parameter id: 64 hexadecimal digits.
    /// - Throws: ``Failure`` naming the field. The table is left unchanged.
    mutating func reserve(
        _ container: TaskID, id: String, name: String, _ definition: Docker.ContainerCreate
    ) throws(Failure) {
        let before = self
        do throws(Failure) {
            members[container] = NetworkMember(
                id: id, name: name, hostname: definition.config.Hostname ?? "", links: [:], endpoints: [])
            for (network, settings) in try places(definition) {
                try connect(container, to: network, settings, isNew: true)
            }
            let links = try links(definition.HostConfig?.Links)
            members[container]?.links = links
        } catch {
            self = before
            throw error
        }
    }

    /// The networks of a definition, starting with the one from `--network`.
    private func places(
        _ definition: Docker.ContainerCreate
    ) throws(Failure) -> [(network: String, settings: Docker.EndpointSettings)] {
        let mode = definition.HostConfig?.NetworkMode ?? ""
        if mode.hasPrefix("container:") { return [] }
        var found: [(network: String, settings: Docker.EndpointSettings)] = []
        let first = definition.config.NetworkDisabled == true ? "none" : mode.isEmpty ? "default" : mode
        found.append((try network(first).id, Docker.EndpointSettings()))
        let named = definition.NetworkingConfig?.EndpointsConfig ?? [:]
        for (name, settings) in named.sorted(by: { $0.key < $1.key }) {
            let (id, settings) = (try network(name).id, settings ?? Docker.EndpointSettings())
            if let known = found.firstIndex(where: { $0.network == id }) {
                found[known].settings = settings
            } else {
                found.append((id, settings))
            }
        }
        // The legacy container-wide MAC address, which predates per-network ones.
        if let mac = definition.config.MacAddress, !mac.isEmpty, found[0].settings.MacAddress?.isEmpty != false {
            found[0].settings.MacAddress = mac
        }
        return found
    }

    /// Resolves `--link` values, `NAME[:ALIAS]`, to a map from names to short container ids.
    func links(_ texts: [String]?) throws(Failure) -> [String: String] {
        var links: [String: String] = [:]
        for text in texts ?? [] {
            let parts = text.split(separator: ":").map { $0.split(separator: "/").last.map(String.init) ?? "" }
            guard let target = parts.first, parts.count <= 2, let alias = parts.last else {
                throw Failure(.invalidArgument, "Links: \"\(text)\" is not NAME:ALIAS")
            }
            let other: NetworkMember
            do throws(Failure) { other = try member(try container(target)) } catch {
                throw Failure(error.code, "could not get container for \(target): \(error.message)")
            }
            // Store the id, which survives a rename of the other container.
            for name in [alias, target] { links[name.lowercased()] = other.shortID }
        }
        return links
    }
}
