import ClusterModel
import ClusterState
import Primitives

/// The regular check, and the messages about the answers of registries.
extension ImageUpdater {
    func check(_ former: Cluster, _ tables: ClusterTables, now: Timestamp) -> Step {
        var images = WatchedImage.all(in: tables) { _ in true }
        let unknown = images.filter { checked[$0.name]?.image != $0.record.image && !$0.questions.isEmpty }
        if !unknown.isEmpty { return .ask(Inquiry(questions: unknown.flatMap(\.questions), images: unknown)) }
        var (write, delay) = (Write(cluster: former), former.imageUpdates.checkInterval)
        var news: [(image: WatchedImage, texts: [String])] = []
        for index in images.indices {
            let answers = checked[images[index].name]?.answers ?? [:]
            images[index].take(answers)
            delay = answers.values.compactMap { $0.delay(atLeast: ImageUpdateLimits.checkRetry) }.reduce(delay, min)
            if case let texts = images[index].takeNews(), !texts.isEmpty { news.append((images[index], texts)) }
        }
        write.cluster.imageUpdates.keep(images, in: tables)
        (write.cluster.imageUpdates.checkedAt, write.cluster.imageUpdates.nextCheck) = (now, now + delay)
        // A finding beyond the limit of records would be announced by each check.
        let kept = Set(write.cluster.imageUpdates.images.map(\.service))
        let groups = Dictionary(grouping: news.filter { kept.contains($0.image.name) }) {
            [$0.image.service.spec.stack ?? "", $0.image.fullName]
        }
        write.notices = groups.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map { key, group in
            let names = group.map(\.image.name).joined(separator: ", ")
            let texts = Set(group.flatMap(\.texts)).sorted()
            let major = group.map(\.image).first { $0.newMajorImage.map(texts.contains) == true }
            let offers = texts.filter { text in !group.contains { $0.image.newMajorImage == text } }
            let clauses = [
                offers.isEmpty ? nil : "\(names) can move to \(offers.joined(separator: ", "))",
                major?.newMajorImage.map { "\($0) is a new major version for \(names)" },
            ]
            let summary = clauses.compactMap { $0 }.joined(separator: "; ")
            var notice = ImageNotice(kind: .available, stack: key[0], image: group[0].image.tag, summary: summary)
            let command = key[0].isEmpty ? Remedy.listOutdated.line() : Remedy.listOutdated.line(key[0])
            notice.lines = [(offers.isEmpty ? "See more: " : "See how to take it: ") + command]
            if let warning = major?.majorWarning { notice.lines.append(warning) }
            return notice
        }
        return .store(write)
    }

    /// Ends a run that has nothing to deploy, except for the services whose registry a schedule asks again in time.
    /// The receivers hear once of the services that a schedule gives up on. Nil while the run waits.
    mutating func finish(_ images: [WatchedImage], _ draft: inout RunDraft, isLate: Bool) -> Step? {
        let (run, end) = (draft.run, draft.run.since + ImageUpdateLimits.runTime)
        let retried = images.map(\.name).filter { run.isScheduled && !isLate && lookups[$0]?.retryAt ?? end < end }
        var ended = images.filter { run.isScheduled && !retried.contains($0.name) }
        let stopped = ended.indices.filter { ended[$0].takeOutage() }.map { ended[$0] }
        draft.write.cluster.imageUpdates.keep(ended, in: draft.tables)
        let kept = Set(draft.write.cluster.imageUpdates.images.map(\.service))
        if case let news = stopped.filter({ kept.contains($0.name) }), let first = news.first {
            let summary = "Automatic updates of \(news.map(\.name).joined(separator: ", ")) have stopped working"
            // The registry's own words may name an account.
            let causes = news.map {
                lookups[$0.name]?.retryAt == nil
                    ? "The registry refuses access to \($0.tag), or no longer has it."
                    : "The registry of \($0.tag) stays down, or limits requests."
            }
            let lines = ["See why: \(Remedy.listOutdated.line(run.stack))"] + Set(causes).sorted()
            draft.write.notices = [
                ImageNotice(kind: .failed, stack: run.stack, image: first.tag, summary: summary, lines: lines)
            ]
        }
        // Their next scheduled time may add them to this run again, and then needs a new answer.
        for image in ended where !retried.isEmpty { lookups[image.name] = nil }
        draft.run.services = retried
        let step = draft.stored()
        return draft.write.cluster == draft.tables.cluster ? nil : step
    }
}

extension WatchedImage {
    /// Whether the newer digest is left to a user, who has not seen it fail and has not gone back from it.
    public var awaitsUser: Bool {
        newerDigest != nil && digestHold != .failed && digestHold != .left
            && (service.spec.updateSchedule == nil || hold != nil)
    }

    public var majorWarning: String? {
        newMajorImage.map {
            "\($0) is a new major version, which may refuse the present data, or convert it for good. "
                + "Read its release notes and make a backup first."
        }
    }

    /// The entry of `announced` for automatic updates that have stopped working. No tag looks like it, and an update
    /// to another image voids it.
    var outageMark: String { "!" + (record.image.digestPart ?? "") }

    /// Whether the receivers have yet to hear that a schedule gets no answer, which then counts as announced.
    fileprivate mutating func takeOutage() -> Bool {
        let mark = outageMark
        if record.fault.isEmpty { record.announced.removeAll { $0 == mark } }
        guard !record.fault.isEmpty, hold?.isFirm != true, !record.announced.contains(mark) else { return false }
        record.announced.append(mark)
        return true
    }

    /// The images that the receivers have not heard of, which then count as announced.
    fileprivate mutating func takeNews() -> [String] {
        var found = Array(zip(record.newerTags, newerImages))
        if awaitsUser { found.append((record.digest, "a newer " + target.withShortDigest)) }
        let known = record.announced
        let news = found.filter { !known.contains($0.0) }
        record.announced += news.map(\.0)
        return news.map(\.1)
    }
}
