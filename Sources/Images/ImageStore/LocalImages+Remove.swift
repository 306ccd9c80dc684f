import Primitives

/// The result of removing images.
public struct ImageRemoval: Hashable, Sendable {
    public var untagged: [ImageReference] = []
    /// Ids of the deleted images.
    public var deleted: [ContentDigest] = []

    public init() {}
}

/// The user that prevents an image's removal. Among several users, messages name the one that sorts first.
public enum ImageUser: Hashable, Comparable, Sendable, CustomStringConvertible {
    case runningContainer(name: String, id: String)
    /// A stopped container, which may be started again.
    case container(name: String, id: String)
    /// Other nodes fetch the image from this node.
    case cluster
    /// A task of the service would start on this node's standby copy.
    case standby(service: String)

    public var description: String {
        switch self {
        case .runningContainer(let name, let id), .container(let name, let id): "container \(name) (\(id.prefix(12)))"
        case .cluster: "the cluster"
        case .standby(let service): "the standby copy of service \(service)"
        }
    }
}

extension LocalImages {
    /// Adds a name to an image.
    public func tag(_ image: String, as reference: ImageReference) async throws {
        guard reference.digest == nil else {
            throw Failure(.invalidArgument, "\(reference.familiar): a tag cannot have a digest")
        }
        let stored = try index.find(image)
        let target = (try? ImageReference(parsing: image)).flatMap { index.references[$0.key]?.target }
        let before = index.references[reference.key]
        index.set(reference, target: target ?? stored.manifest.digest, manifest: stored.manifest.digest)
        index.note(.person, of: stored.manifest.digest)
        do { try await Self.naming("keep the name \(reference.familiar)") { try await save() } } catch {
            // Roll back the change that could not be saved.
            if let before { index.set(reference, before) } else { index.remove(reference) }
            throw error
        }
    }

    /// Saves the index after a removal, then frees the space of the removed images. Finishes even if the caller is
    /// cancelled.
    func persistRemoval() async throws { try await Task { try await saveAndCollect() }.value }

    private func saveAndCollect() async throws {
        do { try await save() } catch let error where FileError.isDiskFull(error) {
            // If the disk is too full for the index, delete first. That is safe: opening the store drops images with
            // missing files.
            try await collectGarbage()
            return try await Self.naming("keep the list of images") { try await save() }
        }
        try await collectGarbage()
    }

    /// Returns the user of each image in use, by configuration or manifest digest.
    public typealias Users = @Sendable () async -> [ContentDigest: ImageUser]

    /// Removes a name, or all names if `image` is an id. Content that no image needs any more is deleted.
    ///
    /// - Parameters:
    ///   - force: removes the last name even if containers use the image; the image itself stays. Removal by id always
    ///     fails for the image of a running container, because a locally built image could not be found again.
    ///   - users: called again if containers are created from the image in the meantime.
    public func remove(
        _ image: String, platform: ImagePlatform? = nil, force: Bool = false, users: Users
    ) async throws -> ImageRemoval {
        let stored = try await find(image, platform: platform)
        let user = await user(of: stored, users)
        // The index may have changed during the suspension.
        guard index.images[stored.manifest.digest] != nil else { throw Failure(.notFound, "No such image: \(image)") }
        let before = index.references
        let removal = try untag(stored, named: image, user: user, force: force)
        do { try await persistRemoval() } catch {
            if removal.deleted.isEmpty {
                for name in removal.untagged where index.references[name] == nil {
                    if let entry = before[name] { index.set(name, entry) }
                }
            }
            throw error
        }
        return removal
    }

    /// The image's user; nil if it has none. Cannot miss a new user: users register before mounting the image, and the
    /// query is repeated if a mount happens during it.
    func user(of image: StoredImage, _ users: Users) async -> ImageUser? {
        let manifest = image.manifest.digest
        while true {
            let last = lastUse[manifest]
            let used = await users()
            if let user = used[image.config.digest] ?? used[manifest] { return user }
            if lastUse[manifest] == last { return nil }
        }
    }

    private func untag(
        _ stored: StoredImage, named image: String, user: ImageUser?, force: Bool
    ) throws(Failure) -> ImageRemoval {
        let all = index.references(to: stored.manifest.digest)
        var removal = ImageRemoval()
        if let reference = try? ImageReference(parsing: image),
            index.references[reference.key]?.manifest == stored.manifest.digest
        {
            removal.untagged = [reference.key]
            // Remove name@digest with the last tag of its repository, because users see only the tag.
            let rest = all.filter { $0 != reference.key }
            if !rest.contains(where: { $0.digest == nil && $0.name == reference.name }) {
                removal.untagged += rest.filter { $0.name == reference.name }
            }
        } else {
            if case .runningContainer = user {
                throw Failure(
                    .conflict,
                    "conflict: unable to delete \(stored.config.digest.short) (cannot be forced) - image is being used by running "
                        + "\(user?.description ?? "container")")
            }
            removal.untagged = all
        }
        let isLast = all.allSatisfy(removal.untagged.contains)
        if isLast, let user, !force {
            throw Failure(
                .conflict,
                "cannot remove \(image): \(user) uses image \(stored.config.digest.short); "
                    + "--force removes the name and keeps the image")
        }
        for reference in removal.untagged { index.remove(reference) }
        if isLast, user == nil {
            forget(stored)
            removal.deleted = [stored.config.digest]
        }
        return removal
    }

    func forget(_ image: StoredImage) {
        index.removeImage(manifest: image.manifest.digest)
        lastUse[image.manifest.digest] = nil
    }
}
