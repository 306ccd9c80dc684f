public import ClusterModel
public import Primitives

/// The requests to deploy with the newest images, also for services with data.
///
/// The upper half of ``StackSource/deployRequests`` counts them, and the lower half counts the other requests, such as
/// those after a changed variable. So a run's ``SourceDeployment/request`` says which of both kinds it serves.
extension StackSource {
    private static let imageRequestUnit: UInt64 = 1 << 32

    /// Asks for a poll for a webhook or `git sync`.
    ///
    /// - Parameter deploys: whether the branch's head is deployed in any case, with the newest images.
    public mutating func requestSync(deploys: Bool, now: Timestamp) {
        requestPoll(deploys: false, now: now)
        if deploys { deployRequests &+= Self.imageRequestUnit }
    }

    /// Whether the run in ``attempt`` serves a request for the newest images.
    var takesNewestImages: Bool { Self.imageRequests(of: attempt) > Self.imageRequests(of: deployed) }

    /// Counts the requests of a failed run as served, so that later commits do not try its images again.
    mutating func endImageRequests(of run: SourceDeployment) {
        guard let deployed, Self.imageRequests(of: run) > Self.imageRequests(of: deployed) else { return }
        let others = deployed.request % Self.imageRequestUnit
        history[0].request = Self.imageRequests(of: run) * Self.imageRequestUnit + others
    }

    private static func imageRequests(of run: SourceDeployment?) -> UInt64 { (run?.request ?? 0) / imageRequestUnit }
}
