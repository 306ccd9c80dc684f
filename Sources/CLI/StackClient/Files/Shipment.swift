import AsyncHTTPClient
import ClusterModel
package import Compose
package import DockerSchema
import FoundationEssentials
import NIOCore
import Primitives
import SourceSchema
import SwarmClient

/// The images that a plan's relative binds have become.
package struct Shipment {
    package let repository: String
    /// The images to upload, by digest.
    var images: [String: (image: ShippedImage, shownPath: String)] = [:]
    private(set) var hints: [ComposeWarning] = []
    private let checkout: Checkout?

    /// Nil unless the mount has shipped files.
    package static func digest(of mount: Docker.Mount, in repository: String) -> String? {
        mount.Source.flatMap { ShippedFiles.digest(of: $0, in: repository) }
    }

    /// Replaces the plan's relative binds by mounts of images.
    ///
    /// - Throws: ``CommandFailure`` for a source that is missing, or that is meant for data.
    init(packing plan: inout StackPlan) throws {
        repository = ShippedFiles.repository(ofStack: plan.name)
        checkout = try plan.checkout.map { try Checkout($0) }
        for index in plan.services.indices {
            let service = plan.services[index]
            for bind in service.relativeBinds where plan.ships(bind) {
                let mounts = service.spec.task.container.mounts
                guard let place = mounts.firstIndex(where: { $0.target == bind.target }),
                    case .bind = mounts[place].source
                else { continue }
                var mount = Mount(source: .image(""), target: bind.target, readOnly: true)
                mount.subpath = ShippedImage.subpath
                do {
                    let digest = try pack(bind, of: service, isReadOnly: mounts[place].readOnly)
                    mount.source = .image("\(repository)@\(digest)")
                } catch {
                    let reason = checkout.map { "\(error)".replacing($0.root + "/", with: "") } ?? "\(error)"
                    throw CommandFailure("\(bind.place): cannot ship \(shown(bind)) to the nodes: \(reason)")
                }
                plan.services[index].spec.task.container.mounts[place] = mount
            }
        }
    }

    private func shown(_ bind: RelativeBind) -> String { checkout?.shown(bind.shownPath) ?? bind.shownPath }

    private mutating func pack(_ bind: RelativeBind, of service: ServicePlan, isReadOnly: Bool) throws -> String {
        let volume = "for data, mount a named volume, as in `data:\(bind.target)`"
        if bind.asksToWrite { throw CommandFailure("shipped files are read-only: remove rw, or, \(volume)") }
        let missing = CommandFailure("it does not exist; \(volume)")
        let path: String
        do throws(UnreadableFile) { path = try checkout.resolve(bind.path) } catch {
            throw error == .isMissing ? missing : CommandFailure(error.description)
        }
        guard FileManager.default.fileExists(atPath: path) else { throw missing }
        var archive = try ShippedArchive(of: path)
        if archive.isFolder, !isReadOnly {
            guard archive.hasContent else {
                throw CommandFailure(
                    "it is empty, and shipped files are read-only: add :ro, or delete it to get a volume")
            }
            let text = "\(shown(bind)) is shipped, and so is read-only: add :ro, or, \(volume)"
            hints.append(ComposeWarning(text, at: bind.place, cause: .hint))
        }
        // Git stores no such permissions.
        if checkout == nil, let file = archive.privateFile {
            let text =
                "\(file) is private here, but readable by all users of the container and in the cluster's registry: "
                + "pass it as a secret, or move it out of the shipped folder"
            hints.append(ComposeWarning(text, at: bind.place, cause: .hint))
        }
        if let file = archive.encryptedFile {
            let text =
                "\(checkout?.shown(file) ?? file) is shipped encrypted: to have it decrypted, pass it as a secret"
            hints.append(ComposeWarning(text, at: bind.place, cause: .hint))
        }
        let base = bind.target.pathNames
        for point in mountPoints(of: service) where point.path.pathNames.starts(with: base) {
            try archive.addMountPoint(Array(point.path.pathNames.dropFirst(base.count)), isFolder: point.isFolder)
        }
        let image = ShippedImage(archive)
        images[image.manifest.digest] = (image, shown(bind))
        guard images.values.reduce(0, { $0 + $1.image.layer.bytes.count }) <= CommandLimits.shippedBytes else {
            throw ShippedArchive.tooLarge
        }
        return image.manifest.digest
    }

    /// The paths at which the service's containers have mounts, secrets and configs.
    private func mountPoints(of service: ServicePlan) -> [(path: String, isFolder: Bool)] {
        var points: [(path: String, isFolder: Bool)] = []
        for mount in service.spec.task.container.mounts {
            var isFolder = true
            if let bind = service.relativeBinds.first(where: { $0.target == mount.target }) {
                _ = FileManager.default.fileExists(
                    atPath: (try? checkout.resolve(bind.path)) ?? "", isDirectory: &isFolder)
            } else if case .bind(let path, _, _) = mount.source {
                // Only the nodes know the kind. A look at this machine would make the digest depend on it.
                isFolder = !path.namesFile
            }
            points.append((mount.target, isFolder))
        }
        for (uses, folder) in [(service.secrets, "/run/secrets/"), (service.configs, "/")] {
            for use in uses { points.append((use.target.hasPrefix("/") ? use.target : folder + use.target, false)) }
        }
        return points
    }

    /// Pushes the packed files to the cluster's registry.
    func push(_ engine: EngineClient, _ reporter: DeploymentReporter) async throws {
        let root = ["v2", repository]
        for (image, path) in images.values.sorted(by: { $0.shownPath < $1.shownPath }) {
            reporter.say("Shipping \(path)")
            for blob in [image.layer, image.config] {
                try await upload(
                    blob, "POST", root + ["blobs", "uploads"], [("digest", blob.digest)], "application/octet-stream",
                    engine)
            }
            try await upload(
                image.manifest, "PUT", root + ["manifests", "latest"], [], ShippedImage.manifestType, engine)
        }
    }

    private func upload(
        _ blob: ShippedImage.Blob, _ method: String, _ path: [String], _ query: [(String, String)], _ type: String,
        _ engine: EngineClient
    ) async throws {
        do {
            let response = try await engine.answer(
                method, path, query, headers: [("Content-Type", type)], body: .bytes(ByteBuffer(bytes: blob.bytes)),
                within: CommandLimits.shippingSeconds)
            for try await _ in response.body {}
        } catch var failure as CommandFailure {
            failure.message = "cannot ship the stack's files to the cluster's registry: \(failure.message)"
            throw failure
        }
    }
}

extension StackPlan {
    /// The services with only those binds that stay paths of a node.
    package var servicesWithoutShippedBinds: [ServicePlan] {
        guard shipsFiles else { return services }
        return services.map { service in
            let targets = service.relativeBinds.filter(ships).map(\.target)
            var rest = service
            rest.relativeBinds.removeAll(where: ships)
            rest.spec.task.container.mounts.removeAll { targets.contains($0.target) }
            return rest
        }
    }
}
