public import Primitives

/// A server that is asked for a registry's images before the registry itself.
public struct RegistryMirror: Hashable, Sendable {
    /// The registry as images name it.
    public let registry: String
    /// The mirror's URL up to `/v2/`, without a trailing slash.
    public let url: String

    /// Reads `URL` for Docker Hub, as in Docker's `registry-mirrors`, or `REGISTRY=URL`.
    public init(parsing text: String) throws(Failure) {
        guard !text.contains("@") else {
            // The text is left out, because it has a password.
            throw Failure(.invalidArgument, "a registry mirror is asked without an account: remove that from its URL")
        }
        let invalid = Failure(
            .invalidArgument,
            "\"\(text)\" is not a registry mirror: give a URL such as https://mirror.example for Docker Hub, or "
                + "REGISTRY=URL such as ghcr.io=https://mirror.example")
        let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let host = parts.count == 2 ? String(parts[0]) : "docker.io"
        var address = parts.last ?? ""
        while address.hasSuffix("/") { address.removeLast() }
        guard let image = try? ImageReference(parsing: host + "/any/image"), image.repository == "any/image",
            let scheme = ["http://", "https://"].first(where: { address.hasPrefix($0) }),
            ImageReference.isRegistry(String(address.dropFirst(scheme.count).prefix { $0 != "/" })),
            address.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-._~:/[]".contains($0)) })
        else { throw invalid }
        registry = image.registry
        url = String(address)
    }
}

extension RegistryClient {
    /// Reads from the registry's mirrors in turn, then from the registry.
    ///
    /// - Throws: the registry's error, which also says why the mirrors have failed.
    func fromFirstSource<Value: Sendable>(
        of target: Target, _ read: @Sendable (Target) async throws -> Value
    ) async throws -> Value {
        var faults = ""
        for mirror in mirrors where mirror.registry == target.registry {
            do {
                return try await read(target.at(mirror))
            } catch {
                try Task.checkCancellation()
                if FileError.isDiskFull(error) { throw error }
                faults += " (mirror \(mirror.url): \(error))"
            }
        }
        do {
            return try await read(target)
        } catch var error as RegistryError {
            error.description += faults
            throw error
        }
    }
}
