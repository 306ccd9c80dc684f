import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// The regular check, which finds newer images and announces them.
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
            let texts = Set(group.flatMap(\.texts)).sorted().joined(separator: ", ")
            var notice = ImageNotice(
                kind: .available, stack: key[0], image: group[0].image.tag, summary: "\(names) can move to \(texts)")
            notice.lines = ["See how to take it: swarmctl stack outdated" + (key[0].isEmpty ? "" : " \(key[0])")]
            return notice
        }
        return .store(write)
    }
}

extension WatchedImage {
    /// Whether the newer digest is left to a user, who has not seen it fail and has not gone back from it.
    public var awaitsUser: Bool {
        newerDigest != nil && digestHold != .failed && digestHold != .left
            && (service.spec.updateSchedule == nil || hold != nil)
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
