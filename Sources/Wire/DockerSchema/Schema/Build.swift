// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// A line of the response to `POST /build`.
    public struct BuildLine: Codable, Hashable, Sendable {
        public var stream: String?
        /// The kind of ``aux`` in a session build.
        public var id: String?
        public var aux: Aux?
        public var error: String?
        public var errorDetail: BuildError?
        /// Not in Docker's API. Sent only to clients that pass `steps=1`.
        public var step: BuildStep?

        public init(stream: String? = nil, step: BuildStep? = nil) {
            self.stream = stream
            self.step = step
        }

        public init(result: BuildResult) { aux = .result(result) }

        public init(imageID: String) {
            id = "moby.image.id"
            aux = .result(BuildResult(ID: imageID))
        }

        /// - Parameter trace: a serialized BuildKit status message.
        public init(trace: [UInt8]) {
            id = "moby.buildkit.trace"
            aux = .trace(trace)
        }

        public enum Aux: Codable, Hashable, Sendable {
            case result(BuildResult)
            case trace([UInt8])

            public init(from decoder: any Decoder) throws {
                let container = try decoder.singleValueContainer()
                if let text = try? container.decode(String.self) {
                    self = .trace(DockerJSON.bytes(base64: text) ?? [])
                } else {
                    self = .result(try container.decode(BuildResult.self))
                }
            }

            public func encode(to encoder: any Encoder) throws {
                var container = encoder.singleValueContainer()
                switch self {
                case .result(let result): try container.encode(result)
                case .trace(let bytes): try container.encode(DockerJSON.base64(bytes))
                }
            }
        }

        public init(error: String, exitCode: Int32) {
            self.error = error
            errorDetail = BuildError(code: exitCode, message: error)
        }
    }

    public struct BuildResult: Codable, Hashable, Sendable {
        public var ID: String
        public init(ID: String) { self.ID = ID }
    }

    public struct BuildError: Codable, Hashable, Sendable {
        /// The exit code of the failed command; 0 for other errors.
        public var code: Int32?
        public var message: String?
        public init(code: Int32?, message: String) {
            self.code = code
            self.message = message
        }
    }

    /// An event of one build step.
    public struct BuildStep: Codable, Hashable, Sendable {
        public enum Event: String, Codable, Hashable, Sendable {
            case begun, said, ended, warning
        }

        /// 0 for a warning.
        public var number: Int
        public var event: Event
        /// The step's title, a line of its output, or its outcome.
        public var text: String
        public init(number: Int, event: Event, text: String) {
            self.number = number
            self.event = event
            self.text = text
        }
    }

    /// The JSON line that `swarmctl` sends before a build's archive. It is not part of the archive, because that may be
    /// stored on disk and this may hold secrets.
    public struct BuildPreface: Codable, Hashable, Sendable {
        /// The Dockerfile's text, if it is not in a context.
        public var Dockerfile: String?
        public var DockerfileName: String?
        /// Base64-encoded secrets, by id.
        public var Secrets: [String: String]?
        /// Paths of local SSH agent sockets, by id.
        public var Agents: [String: String]?
        /// Named contexts: `docker-image://…`, a git repository, or `upload:` and a directory in the archive.
        public var Contexts: [String: String]?
        /// The archive has a directory `context`, and one under `contexts` for each other uploaded context.
        public var HasNames: Bool?
        public init() {}

        public static let contentType = "application/vnd.swarm.build"
        public static let uploadScheme = "upload:"
        public static let imageScheme = "docker-image://"
    }

    /// A build cache entry in `GET /system/df`.
    public struct BuildCacheRecord: Codable, Hashable, Sendable {
        public var ID: String
        public var Parents: [String]?
        public var kind: String
        public var Description: String
        public var InUse: Bool
        public var Shared: Bool
        public var Size: Int64
        public var CreatedAt: String
        public var LastUsedAt: String?
        public var UsageCount: Int

        public init(
            ID: String, kind: String, Description: String, InUse: Bool, Shared: Bool, Size: Int64, CreatedAt: String,
            LastUsedAt: String?, UsageCount: Int
        ) {
            self.ID = ID
            self.kind = kind
            self.Description = Description
            self.InUse = InUse
            self.Shared = Shared
            self.Size = Size
            self.CreatedAt = CreatedAt
            self.LastUsedAt = LastUsedAt
            self.UsageCount = UsageCount
        }

        private enum CodingKeys: String, CodingKey {
            case ID, Parents, Description, InUse, Shared, Size, CreatedAt, LastUsedAt, UsageCount
            case kind = "Type"
        }
    }

    /// The response to `POST /build/prune`.
    public struct BuildCachePruned: Codable, Hashable, Sendable {
        public var CachesDeleted: [String]?
        public var SpaceReclaimed: Int64
        public init(CachesDeleted: [String], SpaceReclaimed: Int64) {
            self.CachesDeleted = CachesDeleted
            self.SpaceReclaimed = SpaceReclaimed
        }
    }
}
