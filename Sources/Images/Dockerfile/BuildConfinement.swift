public import Primitives

/// The limits of a deployer's build. It shares no cache with other stacks, stays off the node's network, and has swarmd
/// fetch nothing except for permitted images.
public struct BuildConfinement: Sendable {
    /// Builds share cached steps and cache mounts only within one scope.
    public var cacheScope: String
    /// Throws if the build may not read the image.
    public var checkImage: @Sendable (String) async throws -> Void
    /// Makes the error for a reason.
    public var refusal: @Sendable (String) -> Failure

    public init(
        cacheScope: String, checkImage: @escaping @Sendable (String) async throws -> Void,
        refusal: @escaping @Sendable (String) -> Failure
    ) {
        self.cacheScope = cacheScope
        self.checkImage = checkImage
        self.refusal = refusal
    }

    public func refusal(ofFetching address: String) -> Failure {
        // The account and the query of an address may hold secrets.
        let place = address.prefix { $0 != "?" }.split(separator: "@").last ?? ""
        return refusal("swarmd fetches \(place) only for administrators: put the files into the context, or use RUN")
    }
}
