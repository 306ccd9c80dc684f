// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// One platform's image under a name, since API 1.47.
    public struct ImageManifestSummary: Codable, Hashable, Sendable {
        public struct Sizes: Codable, Hashable, Sendable {
            /// The size of the blobs as stored in registries.
            public var Content: Int64
            /// `Content` plus the unpacked size.
            public var Total: Int64

            public init(Content: Int64, Total: Int64) {
                self.Content = Content
                self.Total = Total
            }
        }

        public struct Unpacked: Codable, Hashable, Sendable {
            public var Unpacked: Int64
            public init(Unpacked: Int64) { self.Unpacked = Unpacked }
        }

        public struct ImageProperties: Codable, Hashable, Sendable {
            public var Platform: DistributionPlatform
            public var Size: Unpacked
            /// The ids of the containers created from this image.
            public var Containers: [String]

            public init(Platform: DistributionPlatform, Size: Unpacked, Containers: [String]) {
                self.Platform = Platform
                self.Size = Size
                self.Containers = Containers
            }
        }

        public var ID: String
        public var Descriptor: Docker.Descriptor
        /// Whether all of the image's content is on this node.
        public var Available: Bool
        public var Size: Sizes
        public var Kind: String
        public var ImageData: ImageProperties?

        public init(ID: String, Descriptor: Docker.Descriptor, Size: Sizes, ImageData: ImageProperties) {
            self.ID = ID
            self.Descriptor = Descriptor
            Available = true
            self.Size = Size
            Kind = "image"
            self.ImageData = ImageData
        }
    }
}
