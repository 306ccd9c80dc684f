/// The options of a build, in addition to the Dockerfile.
public struct BuildOptions: Hashable, Sendable {
    /// `--build-arg`
    public var arguments: [String: String] = [:]
    /// Labels of the image.
    public var labels: [String: String] = [:]
    /// A stage name or number; empty means the last stage.
    public var target = ""
    /// `linux/amd64`; empty means the node's platform.
    public var platform = ""
    /// The image's names.
    public var names: [String] = []
    public var network = RunInstruction.Network.standard
    /// The path of the Dockerfile in the context.
    public var dockerfile = "Dockerfile"
    /// Runs steps again even if they are cached.
    public var ignoresCache = false
    /// The names of the stages whose steps run again even if they are cached.
    public var uncachedStages: [String] = []
    /// Lets commands with `--security=insecure` run in privileged containers.
    public var allowsInsecure = false
    /// Always pulls base images from their registries.
    public var pulls = false
    /// The names of additional contexts. A context overrides a stage of the same name.
    public var contextNames: Set<String> = []
    /// `--cache-from`
    public var cacheSources: [CacheLocation] = []
    /// `--cache-to`
    public var cacheTargets: [CacheLocation] = []

    public init() {}

    public func ignoresCache(of stage: BuildPlan.Stage) -> Bool {
        ignoresCache || uncachedStages.contains { $0.lowercased() == stage.title.lowercased() }
    }

    /// Overrides the Dockerfile's selection of checks.
    public var checks: String? { arguments["BUILDKIT_DOCKERFILE_CHECK"].flatMap { $0.isEmpty ? nil : $0 } }
}

/// An operating system and architecture, as exposed in build arguments.
public struct BuildPlatform: Hashable, Sendable {
    public var os: String
    public var architecture: String
    public var variant: String

    public init(os: String, architecture: String, variant: String = "") {
        self.os = os
        self.architecture = architecture
        self.variant = variant
    }

    /// `linux/arm64/v8`
    public var description: String { "\(os)/\(architecture)" + (variant.isEmpty ? "" : "/\(variant)") }

    /// `TARGETPLATFORM`, `TARGETOS` and so on.
    fileprivate func variables(_ prefix: String) -> [String: String] {
        [
            prefix + "PLATFORM": description, prefix + "OS": os, prefix + "ARCH": architecture,
            prefix + "VARIANT": variant,
        ]
    }
}

/// The ARGs before the first stage. They supply the values for ARGs in stages that have no default.
public struct GlobalScope: Hashable, Sendable {
    /// The arguments passed to the build.
    let given: [String: String]
    private(set) var values: [String: String]
    /// The names declared by an ARG. An undeclared name is probably misspelled.
    private(set) var declared: Set<String> = []
    let escape: Unicode.Scalar
    /// The rest of the budget, for the stages.
    private(set) var budget = DockerfileBudget()

    /// Arguments that need no ARG declaration. They are for the outbound connections of commands, and are part of
    /// neither the image nor the cache keys.
    static let proxies: Set<String> = [
        "HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy", "FTP_PROXY", "ftp_proxy", "NO_PROXY", "no_proxy",
        "ALL_PROXY", "all_proxy",
    ]

    /// Arguments that configure the builder itself.
    static let builders: Set<String> = [
        "SOURCE_DATE_EPOCH", "BUILDKIT_BUILD_NAME", "BUILDKIT_CACHE_MOUNT_NS", "BUILDKIT_CONTEXT_KEEP_GIT_DIR",
        "BUILDKIT_HISTORY_PROVENANCE_V1", "BUILDKIT_INLINE_CACHE",
        "BUILDKIT_MULTI_PLATFORM", "BUILDKIT_SANDBOX_HOSTNAME", "BUILDKIT_SYNTAX", "BUILDKIT_DOCKERFILE_CHECK",
        "BUILDKIT_SBOM_SCAN_CONTEXT", "BUILDKIT_SBOM_SCAN_STAGE",
    ]

    /// - Parameter lastStage: the name of the default target stage.
    init(_ options: BuildOptions, platform: BuildPlatform, lastStage: String?, escape: Unicode.Scalar) {
        given = options.arguments
        self.escape = escape
        values = platform.variables("BUILD").merging(platform.variables("TARGET")) { own, _ in own }
        values["TARGETSTAGE"] = options.target.isEmpty ? lastStage ?? "default" : options.target
        for (name, value) in given where values[name] != nil { values[name] = value }
    }

    mutating func define(_ arguments: [ArgumentDefinition]) throws(DockerfileError) {
        for argument in arguments {
            declared.insert(argument.name)
            if let value = given[argument.name] {
                values[argument.name] = value
            } else if let initial = argument.initial {
                values[argument.name] = try spend(on: initial)
            }
        }
    }

    /// Variables in a word that no ARG declares.
    func undeclared(in word: Word) -> [String] {
        var expansion = Expansion(escape: escape) { values[$0] }
        _ = try? expansion.expand(word.text)
        return expansion.undefined.filter { !declared.contains($0) && !GlobalScope.proxies.contains($0) }
    }

    func expand(_ word: Word) throws(DockerfileError) -> String {
        var scope = self
        scope.budget = DockerfileBudget()
        return try scope.spend(on: word)
    }

    /// Expands a word for the first time, which counts against the budget.
    mutating func spend(on word: Word) throws(DockerfileError) -> String {
        var expansion = Expansion(escape: escape) { [values] in values[$0] }
        expansion.budget = budget
        defer { budget = expansion.budget }
        do throws(Expansion.Fault) {
            return try expansion.expand(word.text).text
        } catch { throw DockerfileError("\(word.text): \(error.message)", at: word.place) }
    }
}
