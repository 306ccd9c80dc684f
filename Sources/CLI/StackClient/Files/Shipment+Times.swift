import AsyncHTTPClient
import ClusterModel
import Compose
import DockerSchema
import FoundationEssentials
import Primitives
import SourceSchema
import SwarmClient

/// Compares the packed files with those that the services mount now.
extension Shipment {
    private struct Manifest: Decodable {
        struct Layer: Decodable { var digest: String }

        var layers: [Layer]
        var annotations: [String: String]?
    }

    /// A packed image, and the one that it replaces.
    private struct Succession: Hashable {
        var packed: String
        var mounted: String?
    }

    /// Leaves each mount whose files are unchanged at its present image, which is not uploaded again. The files of the
    /// others get their ``ShippedTimes``.
    mutating func setTimes(in plan: StackPlan, _ engine: EngineClient) async throws -> StackPlan {
        let running = try await engine.services(ofStack: plan.name)
        var uses: [(service: Int, mount: Int, succession: Succession)] = []
        for (index, service) in plan.services.enumerated() {
            let former = running.first { $0.Spec.Name == service.spec.name }?.Spec.TaskTemplate?.ContainerSpec?.Mounts
            for (place, mount) in service.spec.task.container.mounts.enumerated() {
                guard let packed = images.keys.first(where: { mount.source == .image("\(repository)@\($0)") }) else {
                    continue
                }
                let mounted = former?.first { $0.Target?.pathNames == mount.target.pathNames }
                    .flatMap { Shipment.digest(of: $0, in: repository) }
                uses.append((index, place, Succession(packed: packed, mounted: mounted)))
            }
        }
        var plan = plan
        let packed = exchange(&images, with: [:])
        var results: [Succession: String] = [:]
        for use in uses {
            // A new mount shares the image of another with the same files.
            let succession =
                use.succession.mounted != nil
                ? use.succession
                : uses.map(\.succession).first { $0.packed == use.succession.packed && $0.mounted != nil }
                    ?? use.succession
            guard let (image, path) = packed[succession.packed] else { continue }
            if results[succession] == nil {
                results[succession] = try await digest(of: image, shownAs: path, after: succession.mounted, engine)
            }
            plan.services[use.service].spec.task.container.mounts[use.mount].source = .image(
                "\(repository)@\(results[succession] ?? "")")
        }
        return plan
    }

    private mutating func digest(
        of image: ShippedImage, shownAs path: String, after mounted: String?, _ engine: EngineClient
    ) async throws -> String {
        var times = ShippedTimes()
        do {
            if let mounted {
                let manifest: Manifest = try await engine.get(["v2", repository, "manifests", mounted])
                let layer = manifest.layers.first?.digest ?? ""
                if manifest.annotations?[ShippedFiles.contentAnnotation] ?? layer == image.layer.digest {
                    return mounted
                }
                let response = try await engine.answer(
                    "GET", ["v2", repository, "blobs", layer], within: CommandLimits.shippingSeconds)
                for try await piece in response.body { try times.add(piece) }
            }
        } catch let failure as CommandFailure where [403, 404].contains(failure.httpStatus) {
            // A restored cluster has no images, and a viewer's diff may not read them. All files count as new then.
            if mounted == image.manifest.digest {
                images[image.manifest.digest] = (image, path)
                return image.manifest.digest
            }
            if failure.httpStatus == 403 {
                engine.output.warning(
                    "\(path) counts as changed, because only the stack's deployers can read its shipped files")
            }
        }
        let dated = try times.applied(to: image, now: Int64(Date().timeIntervalSince1970))
        images[dated.manifest.digest] = (dated, path)
        return dated.manifest.digest
    }
}
