import ClusterModel
package import Compose
import Deploying
package import DockerSchema
import Primitives
import SourceSchema
package import SwarmClient

/// The tags whose newest images a deployment does not take.
///
/// A new image may convert a service's data for good, and only `stack update` makes a backup first. So a service with
/// data keeps its image if the deployment changes anything else, and a known database server always does. The other
/// services with that tag wait with it. Tags that the user moves are exempt, because their new images are the change.
package struct HeldImages {
    private struct Hold {
        /// The service whose image new services and hooks get.
        let source: RunningImage
        /// Nil if the registry has not answered, so that no newer image is known.
        let note: String?
    }

    /// A tag that may mean another image than its services run.
    private struct Candidate {
        /// As the files spell it.
        let written: String
        /// Nil if the registry has not answered.
        let newest: TaggedImage?
        /// The services that do not run the newest image.
        let outdated: [RunningImage]

        var tag: String { TaggedImage(written).name }
    }

    private let plan: StackPlan
    private let policy: DeploymentPolicy
    let running: [RunningImage]
    /// By ``TaggedImage/name``.
    private var holds: [String: Hold] = [:]

    /// One sentence for each image that is held back, with the command that takes it.
    package var notes: [String] { holds.sorted { $0.key < $1.key }.compactMap(\.value.note) }

    /// - Parameter volumeKeepers: see ``StackSurvey/volumeKeepers``.
    package init(of plan: StackPlan, _ policy: DeploymentPolicy, deployed: [Docker.Service], volumeKeepers: Set<String>)
    {
        self.plan = plan
        self.policy = policy
        running = deployed.filter { !$0.isPreDeploy }.map {
            RunningImage($0, hasOwnVolumes: volumeKeepers.contains($0.ID))
        }
    }

    package func holds(_ image: String) -> Bool { holds[TaggedImage(image).name] != nil }

    /// The image that stands in for a held tag. A service that already runs the tag is not moved to another digest,
    /// which could undo a `stack update`.
    ///
    /// - Parameter service: nil for a hook.
    func image(for written: String, of service: String? = nil) -> PinnedImage? {
        guard !written.contains("@"), let source = holds[TaggedImage(written).name]?.source else { return nil }
        return (running.first { $0.service == service && $0.tag == source.tag } ?? source).image
    }

    /// The services whose data another image of the tag would get.
    func writers(of written: String) -> [RunningImage] {
        let tag = TaggedImage(written).name
        return running.filter { $0.tag == tag && $0.hasData && $0.continues(in: plan, prunes: policy.prunes) }
    }

    /// Chooses the tags to hold. It asks the managers only if a tag has moved.
    ///
    /// - Parameters:
    ///   - answers: by image name as written in the files.
    ///   - changesMore: says whether the deployment changes anything besides the images of these tags.
    package mutating func choose(
        among answers: [String: ImageLookup.Answer], _ engine: EngineClient,
        changesMore: (_ tags: Set<String>) async throws -> Bool
    ) async throws {
        guard policy.holdsImages || policy.origin != .user else { return }
        let candidates = answers.sorted { $0.key < $1.key }.map { candidate($0.key, $0.value) }
        for candidate in candidates where candidate.newest == nil {
            if let writer = protectedWriters(of: candidate).first {
                holds[candidate.tag] = Hold(source: writer, note: nil)
            }
        }
        let moved = candidates.filter { $0.newest != nil && $0.outdated.contains { $0.digest != nil || $0.hasData } }
        if moved.isEmpty { return }
        let findings = try await engine.imageCheck(ofStack: plan.name, asks: false).Services
        let needsComparison = moved.contains { !protectedWriters(of: $0).isEmpty }
        let isChange = needsComparison ? try await changesMore(Set(moved.map(\.tag))) : false
        for candidate in moved {
            let remedy = remedy(for: candidate, findings)
            if let failed = candidate.outdated.first(where: { hasFailed($0, with: candidate, findings) }) {
                let note =
                    "Holding back the newest \(candidate.written), because an update of \(failed.service) has failed."
                holds[candidate.tag] = Hold(source: failed, note: "\(note) \(remedy)")
                continue
            }
            guard let writer = protectedWriters(of: candidate).first(where: { isChange || $0.isDatabase }),
                await !ImageLookup(engine: engine).isMovedByUser(candidate.written)
            else { continue }
            let note =
                "Holding back the newest \(candidate.written), which could convert the data of \(writer.service)."
            holds[candidate.tag] = Hold(source: writer, note: "\(note) \(remedy)")
        }
    }

    private func candidate(_ written: String, _ answer: ImageLookup.Answer) -> Candidate {
        let newest: TaggedImage? = if case .found(let pinned) = answer { TaggedImage(pinned.name) } else { nil }
        let tag = TaggedImage(written).name
        let outdated = running.filter { $0.tag == tag && $0.digest != newest?.digest }
        return Candidate(written: written, newest: newest, outdated: outdated)
    }

    /// The outdated writers, unless the user or the files ask for the tag's newest image.
    private func protectedWriters(of candidate: Candidate) -> [RunningImage] {
        let isAskedFor = plan.services.contains { $0.tag == candidate.tag && ($0.build != nil || $0.looksUpImage) }
        guard policy.holdsImages, !isAskedFor else { return [] }
        return writers(of: candidate.written).filter { $0.digest != candidate.newest?.digest }
    }

    /// Whether the managers have tried this image, or any newer one of a database, and have gone back.
    private func hasFailed(_ image: RunningImage, with candidate: Candidate, _ findings: [ImageCheck.Service]) -> Bool {
        guard let row = findings.first(where: { $0.Name == image.service }),
            image.continues(in: plan, prunes: policy.prunes)
        else { return false }
        return row.Skipped == "database" || row.Skipped == "failed" && row.NewerDigest?[...] == candidate.newest?.digest
    }

    /// Names `stack update` with the services that it accepts, or else a way without a backup.
    private func remedy(for candidate: Candidate, _ findings: [ImageCheck.Service]) -> String {
        let current = running.filter { $0.digest == candidate.newest?.digest }.map(\.service)
        let planned = plan.services.filter { $0.tag == candidate.tag }
        let unplanned = candidate.outdated.filter { !policy.prunes && plan.service(named: $0.service) == nil }
        let stopped = findings.filter { $0.Skipped == "stopped" }.map(\.Name)
        let names =
            planned.filter { $0.spec.mode != .replicated(0) && !current.contains($0.spec.name) }.map(\.spec.name)
            + unplanned.map(\.service).filter { !stopped.contains($0) }
        // A preview has no findings.
        let rows = findings.filter { row in candidate.outdated.contains { $0.service == row.Name } }
        let isRefused =
            rows.isEmpty || rows.contains { $0.Skipped == "built" || TaggedImage($0.Image).name != candidate.tag }
        if !names.isEmpty, !isRefused {
            return "To take it after a backup: " + (["swarmctl", "stack", "update", plan.name] + names).shellLine
        }
        return policy.origin == .user
            ? "To take it, make a backup and deploy with --resolve-image always"
            : "To take it, make a backup and run: swarmctl git sync --deploy \(plan.name)"
    }
}
