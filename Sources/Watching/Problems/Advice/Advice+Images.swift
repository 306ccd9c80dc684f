import ClusterModel
import ClusterState
import DockerSchema
import Primitives
import Updating

extension Advice {
    /// The stored findings about images, for each stack, and for each service outside of stacks.
    static func newerImages(in tables: ClusterTables) -> [Advice] {
        let images = tables.imageUpdates.images.compactMap { tables.service(named: $0.service) }
            .compactMap { WatchedImage($0, in: tables) }
        let all = Docker.Remedy("See more", .listOutdated)
        return Dictionary(grouping: images) { $0.service.spec.stack ?? $0.name }.flatMap { subject, own -> [Advice] in
            let stack = own[0].service.spec.stack
            func advice(_ kind: Kind, _ summary: String, _ detail: (WatchedImage) -> String?) -> Advice? {
                var advice = Advice(kind: kind, subject: subject, summary: summary)
                (advice.stack, advice.details) = (stack, own.compactMap(detail))
                advice.remedies = [stack.map { Docker.Remedy("See more", .listOutdated, $0) } ?? all]
                return advice.details.isEmpty ? nil : advice
            }
            let moved = advice(.newerImage, "Tags of \(subject) have newer images") {
                $0.awaitsUser ? "\($0.name): \($0.tag)" : nil
            }
            let newer = advice(.newerTag, "Images of \(subject) have newer versions") { image in
                let texts = image.newerImages.map { ($0 == image.newMajorImage ? image.majorWarning : nil) ?? $0 }
                return texts.isEmpty ? nil : "\(image.name): \(texts.joined(separator: "; "))"
            }
            let unchecked = advice(.uncheckedImage, "Images of \(subject) could not be checked") {
                $0.record.fault.isEmpty ? nil : "\($0.name): \($0.tag)"
            }
            return [moved, newer, unchecked].compactMap { $0 }
        }
    }
}
