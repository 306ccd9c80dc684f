import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import GRPCCore
import ImageStore
import LinuxSystem
import Orchestration
import Primitives

/// Gathers the images and shipped files that no registry has, from whichever node has them.
struct KitImages {
    let tables: ClusterTables
    let runtime: NodeRuntime
    let store: LocalImages

    /// - Returns: a manifest that describes the folder's content.
    func gather(into folder: BlobFolder) async throws -> KitManifest {
        let needs = ClusterNeeds(tables)
        var wanted = Dictionary(needs.managersCopies.map { ($0, [ImageHolder]()) }) { $1 }
        /// The names in the services' specs, by those in the manifest.
        var used: [String: String] = [:]
        for name in needs.presentImages {
            let hostless = HostlessImageName(name)
            let digest = hostless?.digest ?? tables.cluster?.image(named: name)?.digest
            let pushed = "\(hostless?.repository ?? "")@\(digest ?? "")"
            if wanted[pushed] != nil {
                used[pushed] = name
            } else if let (pinned, holders) = await unpushed(name) {
                (wanted[pinned], used[pinned]) = (holders, name)
            }
        }
        var (manifest, blobs) = (KitManifest(), Set<ContentDigest>())
        for (name, holders) in wanted.sorted(by: { $0.key < $1.key }) {
            do {
                blobs.formUnion(try await store.export(try ImageReference(parsing: name), to: folder, from: holders))
                manifest.images.append(name)
            } catch let failure as Failure where [.notFound, .unavailable].contains(failure.code) {
                // The image of an old revision may be gone for good.
                guard let specified = used[name] else { continue }
                // A node that runs an image without all its parts has pulled one platform from a registry.
                let isRunning = users(of: specified).contains { $0.isRunning && $0.node.status.state == .ready }
                if failure.code != .notFound || !isRunning { manifest.missingImages.append(name) }
            }
        }
        manifest.imageBytes = try await OwnThread.run("kit") { [blobs] in try folder.keep(only: blobs) }
        return manifest
    }

    /// The nodes that have had a container with the image, those with a running one first.
    private func users(of name: String) -> [(node: Node, isRunning: Bool)] {
        var found: [NodeID: Bool] = [:]
        for service in tables.services.sorted where service.spec.task.container.imageNames.contains(name) {
            for task in tables.tasks(of: service.id) where task.spec.container.imageNames.contains(name) {
                guard task.status.container != nil, let node = task.nodeID else { continue }
                found[node] = found[node] == true || task.status.state == .running
            }
        }
        return found.sorted { ($0.value ? 0 : 1, $0.key) < ($1.value ? 0 : 1, $1.key) }
            .compactMap { id, isRunning in tables.nodes[id].map { ($0, isRunning) } }
    }

    /// An image that was built or loaded on a node and never pushed, as `NAME:TAG@DIGEST`. If no node can tell, the
    /// last saved state does.
    private func unpushed(_ name: String) async -> (String, [ImageHolder])? {
        guard let image = try? ImageReference(parsing: name), image.digest == nil else { return nil }
        var options = CallOptions.defaults
        (options.waitForReady, options.timeout) = (false, ClusterImageLimits.answerTime)
        for (node, _) in users(of: name) where node.status.state == .ready {
            guard let contact = node.contact,
                let digest = try? await runtime.connections.client(to: contact)
                    .ask(NodeCalls.resolveImage, ValueMessage(name), options: options).value
            else { continue }
            let holder = ImageHolder(
                node: node.id.description, address: contact.address, privateAddress: contact.privateAddress)
            return digest.isEmpty ? nil : ("\(image.familiar)@\(digest)", [holder])
        }
        if let digest = await store.manifest(onlyHere: image) { return ("\(image.familiar)@\(digest)", []) }
        let known = tables.cluster?.kit.map { $0.savedImages + $0.missingImages } ?? []
        return known.first { $0.hasPrefix(image.familiar + "@") }.map { ($0, []) }
    }
}

extension ClusterTables {
    /// The state in which the unpushed images of a manifest count as pushed, so that all new nodes can get them.
    func listing(imagesOf manifest: KitManifest) throws -> ClusterTables {
        guard var listed = cluster else { return self }
        for text in manifest.images where try ImageReference(parsing: text).tag != nil {
            guard let name = HostlessImageName(text), let digest = name.digest else { continue }
            listed.images.insert(
                ClusterImage(repository: name.repository, tag: name.tag, digest: digest, platform: Platform()), at: 0)
        }
        if listed == cluster { return self }
        var tables = self
        let transaction = Transaction([.update(.cluster(listed), bySpec: false)], time: manifest.savedAt)
        if case .failure(let refusal) = tables.apply(transaction, at: index + 1) { throw Failure(refusal) }
        return tables
    }
}
