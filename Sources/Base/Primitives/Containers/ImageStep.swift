/// One entry of an image's history.
public struct ImageStep: Hashable, Sendable {
    public var created: Timestamp?
    public var createdBy: String
    public var comment: String
    /// The step changed only the configuration.
    public var isEmptyLayer: Bool

    public init(created: Timestamp?, createdBy: String, comment: String = "", isEmptyLayer: Bool) {
        self.created = created
        self.createdBy = createdBy
        self.comment = comment
        self.isEmptyLayer = isEmptyLayer
    }
}
