import Primitives

/// `RUN --mount=type=cache,target=/root/.cache`, before variable expansion.
public struct MountOption: Hashable, Sendable {
    struct Field: Hashable, Sendable {
        var key: String
        var value: String?
    }

    var fields: [Field]
    public var place: SourcePlace

    static let keys: Set<String> = [
        "type", "from", "source", "src", "target", "dst", "destination", "readonly", "ro", "readwrite", "rw",
        "required",
        "size", "id", "sharing", "mode", "uid", "gid", "env",
    ]

    init(_ text: String, at place: SourcePlace) throws(DockerfileError) {
        self.place = place
        fields = []
        for part in MountOption.parts(text) {
            let pair = part.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            let key = (pair.first ?? "").lowercased()
            guard MountOption.keys.contains(key) else {
                throw DockerfileError(
                    "--mount: \"\(key)\" is not one of \(MountOption.keys.sorted().joined(separator: ", "))", at: place)
            }
            let value = pair.count > 1 ? pair[1] : nil
            if key == "from", value?.contains("$") == true {
                throw DockerfileError(
                    "--mount: from takes no variables: give a stage a name with FROM … AS, and name that", at: place)
            }
            fields.append(Field(key: key, value: value))
        }
    }

    /// Splits at commas outside quotes, like a line of CSV.
    static func parts(_ text: String) -> [String] {
        var parts = [""]
        var isQuoted = false
        for character in text {
            if character == "\"" {
                isQuoted.toggle()
            } else if character == ",", !isQuoted {
                parts.append("")
            } else {
                parts[parts.count - 1].append(character)
            }
        }
        return parts.filter { !$0.isEmpty }
    }

    /// The source of the files; nil means the build context.
    public var from: String? { fields.last { $0.key == "from" }?.value.flatMap { $0.isEmpty ? nil : $0 } }
}

/// A mount that exists only while a RUN command runs. Its content is not part of the image.
public struct RunMount: Hashable, Sendable {
    public enum Kind: Hashable, Sendable {
        /// Files from a stage, an image or a context. Writes are discarded afterwards.
        case files(from: String?, path: String, isReadOnly: Bool)
        /// A directory that persists across builds.
        case cache(CacheMount)
        /// A tmpfs; size 0 means no limit.
        case memory(sizeBytes: Int64)
        case secret(SecretMount)
        /// A socket forwarded to the client's `ssh-agent`, owned by a user of the image.
        case agent(id: String, isRequired: Bool, user: UInt32, group: UInt32 = 0, mode: UInt32 = 0o600)
    }

    public var kind: Kind
    /// An absolute path; empty for a secret that is only an environment variable.
    public var target: String
}

public struct CacheMount: Hashable, Sendable {
    public enum Sharing: String, Hashable, Sendable, CaseIterable {
        /// Concurrent commands all write to the same directory.
        case shared
        /// A command gets a separate directory if another one is using the cache.
        case `private`
        /// Commands wait for exclusive access.
        case locked
    }

    public var id: String
    public var sharing: Sharing
    public var isReadOnly: Bool
    /// The source of a new cache's initial content.
    public var from: String?
    public var source: String
    public var mode: UInt32
    public var user: UInt32
    public var group: UInt32
}

public struct SecretMount: Hashable, Sendable {
    public var id: String
    public var isRequired: Bool
    /// An environment variable that holds the secret, in addition to the file or instead of it.
    public var variable: String?
    public var mode: UInt32
    public var user: UInt32
    public var group: UInt32
}
