public import Primitives

/// An image that a task needs to start on a standby copy, and that the copy's node lacks.
public struct MissingImage: Hashable, Sendable {
    public var name: String
    /// Why it could not be fetched; empty during the first attempt.
    public var fault: String

    public init(name: String, fault: String = "") {
        self.name = name.cut(to: ModelLimits.volumeFaultBytes)
        self.fault = fault.cut(to: ModelLimits.volumeFaultBytes)
    }
}

extension MissingImage: StructMessage {
    public static let blank = MissingImage(name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "fault", &fault)
    }
}

extension Node {
    /// The image that this target of a transfer reports as missing.
    public func missingImage(for transfer: VolumeTransfer) -> MissingImage? {
        transfer.volumes.compactMap { description?.volumes?.named($0)?.missingImage }.first
    }

    /// Why the transfer's tasks could not start on this node for lack of an image; nil if it reports no such lack.
    public func imageObstacle(to transfer: VolumeTransfer) -> String? {
        missingImage(for: transfer).map { image in
            let node = "node \(description?.hostname ?? id.description)"
            return image.fault.isEmpty
                ? "\(node) is still fetching the image \(image.name)"
                : "\(node) lacks the image \(image.name), so pull or load it there: \(image.fault)"
        }
    }
}
