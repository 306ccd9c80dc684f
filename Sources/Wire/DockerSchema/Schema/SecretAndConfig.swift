// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    public static let templateDriver = "golang"

    /// A secret or a config; both have the same JSON.
    public struct Payload: Codable, Hashable, Sendable {
        public var ID: String
        public var Version: ObjectVersion
        public var CreatedAt: String
        public var UpdatedAt: String
        public var Spec: PayloadSpec
    }

    public struct PayloadSpec: Codable, Hashable, Sendable {
        public var Name: String?
        public var Labels: [String: String]?
        /// Base64. Never returned for a secret.
        public var Data: String?
        /// With the driver `golang`, the data is a template that is expanded for each task.
        public var Templating: Driver?
        public init(Name: String? = nil, Labels: [String: String]? = nil, Data: String? = nil, isTemplate: Bool = false)
        {
            self.Name = Name
            self.Labels = Labels
            self.Data = Data
            Templating = isTemplate ? Driver(Name: Docker.templateDriver) : nil
        }
    }
}
