import LinuxSystem
import Primitives

/// The builds that clients name in their calls, keyed by the client-chosen reference.
///
/// A build's calls arrive in any order, even after it has ended. ``ClientBuild`` answers late calls, and is removed
/// shortly afterwards.
struct BuildTable {
    private var builds: [String: ClientBuild] = [:]
    /// The images of removed builds, oldest first. A client may run other builds for a long time before it uses one.
    private var results: [(build: String, images: [String: String])] = []

    var count: Int { builds.count }

    /// Returns the build for a reference, creating it if necessary. Also removes expired builds.
    mutating func build(_ reference: String, at now: Instant = Clock.now) throws(Failure) -> ClientBuild {
        for (key, old) in builds where old.isOver(at: now) {
            builds[key] = nil
            if !old.images.isEmpty { results.append((key, old.images)) }
        }
        results.removeFirst(max(0, results.count - BuildKitLimits.endedBuilds))
        if let known = builds[reference] { return known }
        let active = builds.values.count { !$0.hasEnded }
        guard active < BuildKitLimits.builds, builds.count < BuildKitLimits.builds + BuildKitLimits.endedBuilds else {
            throw Failure(
                .resourceExhausted,
                "this node has too many builds (the limit is \(BuildKitLimits.builds) at a time): try again later")
        }
        let new = ClientBuild(reference: reference, at: now)
        builds[reference] = new
        return new
    }

    /// Returns the id of the result's image; nil if it has not been built or is no longer remembered.
    func image(of result: ResultReference) -> String? {
        builds[result.build]?.images[result.id]
            ?? results.last { $0.build == result.build }?.images[result.id]
    }

    /// Starts a build for its `Control.Solve` call, which specifies the export and lasts as long as the build.
    mutating func begin(
        _ request: BuildKitSolveRequest, at now: Instant = Clock.now
    ) throws(Failure) -> ClientBuild {
        // A client may reuse the reference of a build that has ended.
        if builds[request.ref]?.hasEnded == true { builds[request.ref] = nil }
        let build = try build(request.ref, at: now)
        guard build.begin(request) else {
            throw Failure(.conflict, "the build \(request.ref) is under way already")
        }
        return build
    }
}
