// swift-format-ignore-file: AlwaysUseLowerCamelCase

/// The answer of `GET` and `POST /swarm/outdated`.
public struct ImageCheck: Codable, Hashable, Sendable {
    /// The settings of the regular check, with their hours.
    public static let intervals: KeyValuePairs<String, Int> = ["hourly": 1, "daily": 24, "weekly": 168, "off": 0]

    public struct Service: Codable, Hashable, Sendable {
        public var Name: String
        public var Stack: String?
        /// Without its digest.
        public var Image: String
        public var RunningDigest: String?
        /// The tag's digest, if it is not the running one.
        public var NewerDigest: String?
        /// The image's names with newer versions, oldest first.
        public var NewerImages: [String] = []
        /// The one of ``NewerImages`` that has another major version, and two sentences on its risk for data.
        public var NewMajorImage: String?
        public var NewMajorWarning: String?
        /// A sentence for a database that is offered another minor version.
        public var NewMinorWarning: String?
        /// Why ``NewerImages`` may be incomplete, as a clause.
        public var UncomparedBecause: String?
        public var TooManyTags = false
        public var AutoUpdate: String?
        /// Why no update takes ``NewerDigest``, or why the image is never checked: a fixed word, and a clause.
        public var Skipped: String?
        public var SkippedBecause: String?
        /// Whether a request that names the service takes ``NewerDigest``.
        public var CanUpdate = false
        /// Why `stack update` takes the service only if it is named: a clause.
        public var LeftOutBecause: String?
        public var Updating = false
        /// What delays its update, such as "a restore". Only the stack's deployers get it.
        public var WaitsFor: String?
        public var Error: String?
        /// The end of the running image's probation, while that lasts.
        public var WatchedUntil: String?
        /// Two sentences with the command that undoes the service's last change, if that was an update of its image.
        public var WayBack: String?

        public init(Name: String, Image: String) { (self.Name, self.Image) = (Name, Image) }
    }

    public var Check: String
    /// The time of this check, or else of the last regular one.
    public var CheckedAt: String?
    public var Services: [Service] = []
    /// The data that an update backs up first, and the other written data, in words. Only the deployers of the stack
    /// in the request get them, and ``Service/LeftOutBecause``, from 0.9.0 on.
    public var Saved: [String]?
    public var Unsaved: [String]?

    public init(Check: String) { self.Check = Check }
}
