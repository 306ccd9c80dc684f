public import Access
public import ClusterModel
public import ClusterState
import Orchestration
public import Primitives
public import SourceSchema

extension ImageCheck {
    public init(_ images: [WatchedImage], for rights: Rights, in tables: ClusterTables) {
        let stored = tables.imageUpdates
        self.init(Check: Self.intervals.first { Duration.seconds($0.value * 3600) == stored.checkInterval }?.key ?? "")
        CheckedAt = stored.checkedAt?.rfc3339
        Services = images.map { image in
            var row = ImageCheck.Service(Name: image.name, Image: image.tag)
            (row.Stack, row.RunningDigest) = (image.service.spec.stack, image.record.image.digestPart)
            (row.NewerDigest, row.NewerImages) = (image.newerDigest, image.newerImages)
            (row.AutoUpdate, row.TooManyTags) = (image.service.spec.updateSchedule?.text, image.hasTooManyTags)
            (row.NewMajorImage, row.UncomparedBecause) = (image.newMajorImage, image.uncomparedBecause)
            (row.NewMajorWarning, row.NewMinorWarning) = (image.majorWarning, image.minorWarning)
            if image.newerDigest != nil || image.questions.isEmpty || image.hold == .unfinished {
                (row.Skipped, row.SkippedBecause) = (image.hold.map { "\($0)" }, image.hold?.reason)
            }
            row.CanUpdate = image.newerDigest != nil && image.hold?.isFirm != true
            let watch = stored.watched.last { $0.services.contains(image.name) }
            row.Updating = watch?.deployment != nil || stored.runs.contains { $0.services.contains(image.name) }
            row.WatchedUntil = watch?.probation?.since.map { ($0 + ProbationLimits.period).rfc3339 }
            row.WayBack = tables.wayBack(of: image.service)
            if !image.record.fault.isEmpty {
                row.Error = rights.mayDeploy(row.Stack) ? image.record.fault : "its registry gave no answer"
            }
            return row
        }
    }
}

extension ImageUpdates {
    /// A check that is turned on, or set again, runs at once.
    public mutating func setCheck(_ word: String) throws(Failure) {
        guard let hours = ImageCheck.intervals.first(where: { $0.key == word })?.value else {
            throw Failure(.invalidArgument, "images are checked hourly, daily or weekly, or the check is off")
        }
        (checkInterval, nextCheck, checkedAt) = (.seconds(hours * 3600), .zero, nil)
        if hours == 0 { images.removeAll { $0.verdict == .open } }
    }

    /// Queues a user's request to update services, which may be named by their keys, and returns their full names.
    public mutating func request(
        _ names: [String], ofStack stack: String, by caller: Caller, in tables: ClusterTables, now: Timestamp
    ) throws(Failure) -> [String] {
        let all = tables.services(ofStack: stack).compactMap { WatchedImage($0, in: tables, isNamed: true) }
        if names.isEmpty { throw Failure(.invalidArgument, "service: name at least one") }
        var chosen: Set<String> = []
        for name in names {
            guard let image = all.first(where: { [name, "\(stack)_\(name)"].contains($0.name) }) else {
                throw Failure(.notFound, "stack \(stack) has no service \(name), or is a preview")
            }
            if let hold = image.hold, hold.isFirm {
                throw Failure(.failedPrecondition, "\(image.name) cannot be updated: \(hold.reason)")
            }
            guard !runs.contains(where: { !$0.isScheduled && $0.services.contains(image.name) }) else {
                throw Failure(.alreadyExists, "an update of \(image.name) is under way: see \(Remedy.showStack)")
            }
            chosen.insert(image.name)
        }
        var run = ImageUpdateRun(stack: stack, services: chosen.sorted(), author: caller.author)
        (run.user, run.isOfAdministrator) = (caller.user, caller.isAdministrator)
        add(run, now: now)
        return run.services
    }

    mutating func add(_ run: ImageUpdateRun, now: Timestamp) {
        lastRun += 1
        runs.append(run)
        (runs[runs.count - 1].number, runs[runs.count - 1].since) = (lastRun, now)
    }

    /// Replaces the records of these services, and drops those of removed ones. At the limit, verdicts come first.
    mutating func keep(_ watched: [WatchedImage], in tables: ClusterTables) {
        let names = Set(watched.map(\.name))
        let all = (images.filter { !names.contains($0.service) } + watched.map(\.record)).filter {
            tables.service(named: $0.service) != nil && $0 != TrackedImage(service: $0.service, image: $0.image)
        }.sorted { $0.service < $1.service }
        let ranked = all.filter { $0.verdict != .open } + all.filter { $0.verdict == .open }
        images = ranked.prefix(ImageUpdateLimits.trackedImages).sorted { $0.service < $1.service }
    }
}
