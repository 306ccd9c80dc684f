public import ClusterModel
public import ClusterState
import LoopCore
import Orchestration
import Primitives

/// The reason for which an update skips a service. The names of the cases are part of the API.
enum ImageHold: Sendable {
    case built, unresolved, pinned, stackless, stopped, stackStopped, maintenance, unfinished, failed, left, database,
        schedule

    var reason: String {
        switch self {
        case .built: "its image was built in the cluster, or pushed to it"
        case .unresolved: "it was deployed without asking a registry for its digest"
        case .pinned: "its digest is pinned"
        case .stackless: "it belongs to no stack"
        case .stopped: "it has 0 replicas"
        case .stackStopped: "its stack is stopped"
        case .maintenance: "its stack is in maintenance"
        case .unfinished: "its last update is not complete"
        case .failed: "the update to this image has failed"
        case .left: "it had this image before, and was taken to another"
        case .database: "an earlier update of this database has failed"
        case .schedule: "its label \(OwnLabel.autoUpdate.name) is not a valid schedule"
        }
    }

    /// Whether it also holds for a service that a user names.
    var isFirm: Bool { [.built, .unresolved, .pinned, .stackless, .stopped, .stackStopped].contains(self) }
}

/// A service's image, with the findings about it.
public struct WatchedImage: Sendable {
    public let service: Service
    public internal(set) var record: TrackedImage
    private let accounts: [RegistryAuth]
    /// The firmest reason that does not depend on the newer digest.
    private let firstHold: ImageHold?
    private let formerDigests: Set<String>
    private let isChecked: Bool
    var hasTooManyTags = false
    private var doubt: String?

    /// Nil for a preview, and for the temporary job of a hook or command.
    ///
    /// - Parameter isNamed: whether a user has asked for its update, which it then gets even if it has no digest.
    public init?(_ service: Service, in tables: ClusterTables, isNamed: Bool = false) {
        let (spec, container) = (service.spec, service.spec.task.container)
        let source = spec.stack.flatMap { tables.stack(named: $0) }?.source
        guard !spec.isHook, !service.isCommand, source?.previewOf.isEmpty != false else { return nil }
        let running = TaggedImage(container.image)
        let logins = tables.logins(for: container, of: service)
            .filter { $0.registry == RegistryLogin.registry(ofImage: container.image) }
        var known: Set<RegistryAuth> = []
        let own: [RegistryAuth] = container.registryAuth.map { [$0] } ?? []
        accounts = (own + logins.map(\.auth)).filter { known.insert($0).inserted }
        formerDigests = Set(tables.containers(everOf: service).compactMap { $0.image.digestPart })
        self.service = service
        record = TrackedImage(service: spec.name, image: container.image)
        if let stored = tables.imageUpdates.images.first(where: { $0.service == spec.name }) {
            if stored.image == container.image {
                record = stored
            } else if TaggedImage(stored.image).name == running.name {
                (record.newerTags, record.announced) = (stored.newerTags, stored.announced)
            }
        }

        let hasTag = container.image.prefix { $0 != "@" }.split(separator: "/").last?.contains(":") == true
        let written = spec.labels[ServiceSpec.imageLabel].map(TaggedImage.init).flatMap {
            $0.name == running.name ? $0 : nil
        }
        // Unless the files name the image, `web@sha256:…` may have nothing to do with `web:latest`.
        let isPinned = written.map { $0.digest != nil } ?? (!hasTag && spec.stack != nil)
        let isBuilt =
            spec.labels[ServiceSpec.buildLabel] != nil
            || HostlessImageName(container.image).map { tables.cluster?.hasImages(of: $0.repository) == true } == true
        let isUnfinished = service.update.map { $0.state != .completed && $0.state != .rollbackCompleted } ?? false
        let isResolvable = running.digest != nil || isNamed
        let facts: [(ImageHold, Bool)] = [
            (.built, isBuilt), (.unresolved, !isResolvable), (.pinned, isPinned),
            (.stackless, spec.stack == nil), (.stopped, spec.mode == .replicated(0)),
            (.stackStopped, tables.isStopped(service)),
            (.maintenance, tables.maintenance(ofStack: spec.stack) != nil), (.unfinished, isUnfinished),
        ]
        firstHold = facts.first { $0.1 }?.0
        isChecked = !isBuilt && isResolvable && (hasTag || !isPinned)
    }

    /// Sorted by name.
    public static func all(in tables: ClusterTables, where isWanted: (ServiceSpec) -> Bool) -> [WatchedImage] {
        tables.services.sorted.filter { isWanted($0.spec) }.compactMap { WatchedImage($0, in: tables) }
            .sorted { $0.name < $1.name }
    }

    public var name: String { service.spec.name }
    /// The image as the service spells it, without its digest.
    public var tag: String { String(record.image.prefix { $0 != "@" }) }
    public var newerDigest: String? { record.digest.isEmpty ? nil : record.digest }
    var target: String { "\(tag)@\(record.digest)" }
    /// The image's names with the newer tags.
    public var newerImages: [String] { record.newerTags.map { "\(Self.split(tag).repository):\($0)" } }

    /// The one of ``newerImages`` that has another major version. It is shown, but never advised.
    public var newMajorImage: String? {
        let (own, newest) = (VersionTag(Self.split(tag).tag), record.newerTags.last.flatMap(VersionTag.init))
        return newest.flatMap { own?.hasOtherMajor(than: $0) } == true ? newerImages.last : nil
    }

    /// Why ``newerImages`` may be incomplete. A tag without a digit, such as `latest`, names no release.
    var uncomparedBecause: String? {
        if hasTooManyTags { return "its repository has too many tags" }
        let isUnreadable = isChecked && question(.tags) == nil && Self.split(tag).tag.contains(where: \.isNumber)
        return isUnreadable ? "its tag is not a version number" : doubt
    }

    /// For a database that is offered another minor version. MySQL, MariaDB and MongoDB count those as releases.
    var minorWarning: String? {
        guard service.spec.task.container.runsDatabaseServer, let own = VersionTag(Self.split(tag).tag),
            let next = record.newerTags.first.flatMap(VersionTag.init), !own.hasOtherMajor(than: next),
            own.hasOtherMinor(than: next)
        else { return nil }
        return "Some databases convert their files for good at a new minor version, so make a backup first."
    }

    /// Why a scheduled update skips the service; nil if it takes a newer digest.
    var hold: ImageHold? {
        let isUnreadable = service.spec.labels[ImageUpdates.label] != nil && service.spec.updateSchedule == nil
        return firstHold ?? digestHold ?? (isUnreadable ? .schedule : nil)
    }

    /// A database whose tag has moved to a version that cannot read its files would fail with each rebuild of that.
    var digestHold: ImageHold? {
        guard let digest = newerDigest else { return nil }
        if record.judged == digest, record.verdict == .failed { return .failed }
        if record.judged == digest, record.verdict == .left { return .left }
        let task = service.spec.task
        let isDatabase =
            task.container.runsDatabaseServer
            || task.writtenStores.contains { task.container.hasDatabaseFiles(at: $0.mount.target) }
        return isDatabase && record.verdict == .failed ? .database : nil
    }

    static func split(_ tagged: String) -> (repository: String, tag: String) {
        guard let colon = tagged.lastIndex(of: ":"), !tagged[colon...].contains("/") else { return (tagged, "latest") }
        return (String(tagged[..<colon]), String(tagged[colon...].dropFirst()))
    }

    /// The same for all spellings of an image.
    var fullName: String {
        let isOfHub = RegistryLogin.registry(ofImage: tag) == RegistryLogin.hub
        return (isOfHub ? RegistryLogin.hub + "/" : "") + TaggedImage(tag).name
    }

    /// Nil if no registry is to be asked.
    func question(_ subject: RegistryQuestion.Subject) -> RegistryQuestion? {
        let image: String? =
            switch subject {
            case .digest: fullName
            case .tags: VersionTag(Self.split(tag).tag) == nil ? nil : fullName
            case .platforms: newerDigest.map { "\(fullName)@\($0)" }
            }
        guard isChecked, let image else { return nil }
        return RegistryQuestion(subject: subject, image: image, accounts: accounts)
    }

    public var questions: [RegistryQuestion] { [question(.digest), question(.tags)].compactMap { $0 } }

    /// Takes the answers to its ``questions``. The former findings stay where a registry gave none.
    public mutating func take(_ answers: [RegistryQuestion: RegistryAnswer]) {
        let own = questions.compactMap { answers[$0] }
        record.fault = own.compactMap(\.fault).first?.clipped(to: ImageUpdateLimits.faultBytes) ?? ""
        for answer in own {
            switch answer {
            case .digest(let digest): record.digest = digest == record.image.digestPart ? "" : digest
            case .tags(let tags, let built):
                let found = VersionTag(Self.split(tag).tag)?.compare(with: tags, built: built)
                (record.newerTags, doubt) = (found?.newer ?? [], found?.doubt)
            case .tooManyTags: hasTooManyTags = true
            case .platforms, .refused, .unavailable: break
            }
        }
        // The verdict outlasts the service's revisions.
        if let digest = newerDigest, digest != record.judged, formerDigests.contains(digest), digestHold == nil {
            (record.judged, record.verdict) = (digest, .left)
        }
        let findings = [record.digest, outageMark] + record.newerTags
        record.announced.removeAll { !findings.contains($0) }
    }
}

extension String {
    /// `sha256:…` of an image's name.
    var digestPart: String? { TaggedImage(self).digest.map { String($0) } }

    /// `web:1 (0123456789ab)` for `web:1@sha256:0123456789ab…`.
    var withShortDigest: String {
        let digits = digestPart?.split(separator: ":").last?.prefix(12)
        return String(prefix { $0 != "@" }) + (digits.map { " (\($0))" } ?? "")
    }
}

extension ServiceSpec {
    var updateSchedule: CronExpression? { labels[ImageUpdates.label].flatMap { try? CronExpression($0) } }

    /// Says why the service's label for automatic updates has no effect.
    public var warningsOfAutoUpdate: [String] {
        guard let text = labels[ImageUpdates.label] else { return [] }
        var reason = stack == nil ? ImageHold.stackless.reason : nil
        do throws(Failure) { _ = try CronExpression(text) } catch { reason = error.message }
        return reason.map { ["service \(name) is not updated automatically: \($0)"] } ?? []
    }
}

extension ClusterTables {
    public var imageUpdates: ImageUpdates { cluster?.imageUpdates ?? .blank }
}
