package import DockerSchema
package import EngineCore
package import EnginePorts
import HummingbirdCore
package import Primitives

extension ContainerAPI {
    func containerList(_ exchange: Exchange) async throws -> Response {
        let filter = try ContainerFilter(exchange.query)
        let all = try await containers.containers().compactMap { shown($0) }
        let limits = ContainerFilter.Limits(
            ancestors: try await imagesFrom(filter.ancestors), ids: filter.ids(in: all),
            older: try await position(of: filter.before, in: all),
            newer: try await position(of: filter.since, in: all))
        var found: [ContainerDetails] = []
        for (index, container) in all.enumerated() where filter.allows(container, at: index, limits) {
            found.append(container)
            if found.count == filter.limit { break }
        }
        let imageNames = try await namedImages(found)
        var summaries: [Docker.ContainerSummary] = []
        for container in found {
            var summary = Docker.ContainerSummary(container, now: cluster.now(), for: exchange.target)
            // Show the id if the name now refers to another image.
            if imageNames[summary.Image] != container.imageID, !container.imageID.isEmpty {
                summary.Image = container.imageID
            }
            if exchange.query.flag("size"), let sizes = try await sizes(of: container) {
                summary.SizeRw = sizes.writtenBytes
                summary.SizeRootFs = sizes.totalBytes
            }
            summaries.append(summary)
        }
        return try Reply.json(summaries)
    }

    /// Maps the containers' image names to the ids that they currently refer to.
    private func namedImages(_ containers: [ContainerDetails]) async throws -> [String: String] {
        var ids: [String: String] = [:]
        for name in Set(containers.compactMap(\.definition.config.Image)) {
            ids[name] = try await images.localImage(name)?.id
        }
        return ids
    }

    /// Nil if the container's image was removed.
    private func sizes(of container: ContainerDetails) async throws -> ContainerSizes? {
        do {
            return try await files.sizes(of: container)
        } catch let failure as Failure where failure.code == .notFound { return nil }
    }

    /// The ids of these images and of those built on them; nil if `names` is empty.
    private func imagesFrom(_ names: [String]) async throws -> Set<String>? {
        guard !names.isEmpty else { return nil }
        let all = try await images.list()
        var ids: Set<String> = []
        for name in names {
            // An unknown image matches no containers.
            guard let ancestor = try await images.localImage(name) else { continue }
            ids.insert(ancestor.id)
            ids.formUnion(all.filter { $0.isMade(from: ancestor) }.map(\.id))
        }
        return ids
    }

    private func position(of names: [String], in all: [ContainerDetails]) async throws -> Int? {
        guard let name = names.last else { return nil }
        let id = try await containers.container(name).id
        return all.firstIndex { $0.id == id }
    }
}

extension ImageRecord {
    /// Whether this image's layers and history extend those of `ancestor`. Layers alone are not enough: two versions of
    /// an image that differ only in a label, and even their base image, may have the same layers.
    func isMade(from ancestor: ImageRecord) -> Bool {
        guard layers.starts(with: ancestor.layers) else { return false }
        // Some tools write no history.
        if ancestor.history.isEmpty { return !ancestor.layers.isEmpty && layers.count > ancestor.layers.count }
        return history.count > ancestor.history.count
            && zip(history, ancestor.history).allSatisfy { $0.isSame(as: $1, latest: history.last?.created) }
    }
}

extension ImageStep {
    /// - Parameter latest: the time of the image's last step. `SOURCE_DATE_EPOCH` clamps later times of the base
    ///   image's steps to it.
    fileprivate func isSame(as original: ImageStep, latest: Timestamp?) -> Bool {
        guard createdBy == original.createdBy, comment == original.comment, isEmptyLayer == original.isEmptyLayer else {
            return false
        }
        // A build assigns a time to steps that have none.
        guard let time = original.created else { return true }
        return created == time || created == latest && created ?? .zero < time
    }
}

extension Docker.ContainerSummary {
    package init(_ container: ContainerDetails, now: Timestamp, for client: RequestTarget) {
        self.init(
            Id: container.id, Names: ["/" + container.name], Image: container.definition.config.Image ?? "",
            ImageID: container.imageID, Command: container.commandLine,
            Created: container.created.nanoseconds / 1_000_000_000, State: container.state.phase.rawValue,
            Status: container.state.text(at: now), Labels: container.labels)
        if !client.isOlder(thanMinor: 52) {
            Health = Docker.SummaryHealth(container.state.isActive ? container.state.health : nil)
        }
        HostConfig.NetworkMode = container.networkMode
        HostConfig.Annotations = container.definition.HostConfig?.Annotations
        NetworkSettings.Networks = container.networks
        Mounts = container.mounts.map { Docker.MountPoint($0) }
        let ports = container.allPorts.compactMap { name, bindings in ContainerPortName(name).map { ($0, bindings) } }
        for (name, bindings) in ports.sorted(by: { $0.0 < $1.0 }) {
            let published = (bindings ?? []).map { binding in
                Docker.Port(
                    IP: binding.HostIp?.isEmpty ?? true ? "0.0.0.0" : binding.HostIp, PrivatePort: name.number,
                    PublicPort: UInt16(binding.HostPort ?? ""),
                    portType: name.transport)
            }
            Ports += published.isEmpty ? [Docker.Port(PrivatePort: name.number, portType: name.transport)] : published
        }
    }
}
