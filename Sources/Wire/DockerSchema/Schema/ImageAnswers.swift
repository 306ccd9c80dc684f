// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// One step of `docker history`.
    public struct ImageHistory: Codable, Hashable, Sendable {
        /// `<missing>` for a step that has no image of its own.
        public var Id: String
        /// Seconds since 1970.
        public var Created: Int64
        public var CreatedBy: String
        public var Tags: [String]?
        public var Size: Int64
        public var Comment: String

        public init(Id: String, Created: Int64, CreatedBy: String, Tags: [String]?, Size: Int64, Comment: String) {
            self.Id = Id
            self.Created = Created
            self.CreatedBy = CreatedBy
            self.Tags = Tags
            self.Size = Size
            self.Comment = Comment
        }
    }

    /// The response to `POST /images/prune`.
    public struct ImagesPruned: Codable, Hashable, Sendable {
        public var ImagesDeleted: [ImageDeleted]
        public var SpaceReclaimed: Int64

        public init(ImagesDeleted: [ImageDeleted], SpaceReclaimed: Int64) {
            self.ImagesDeleted = ImagesDeleted
            self.SpaceReclaimed = SpaceReclaimed
        }
    }
}
