public import ClusterModel
public import Primitives

/// The stack that the compose files describe. It refers to cluster objects by name, not by ID.
public struct StackPlan: Hashable, Sendable {
    public var name: String
    /// Ordered by name.
    public var services: [ServicePlan]
    /// The networks that a service uses, ordered by name.
    public var networks: [NetworkPlan]
    /// Ordered by name.
    public var secrets: [PayloadPlan]
    /// Ordered by name.
    public var configs: [PayloadPlan]
    public var warnings: [ComposeWarning]
    /// Unsupported log drivers by service name. Each is an error unless the service already has the same driver.
    public var logFaults: [String: ComposeError]
    /// Volumes with a driver or driver options, sorted by name. The deployment fails if one already exists as a plain
    /// directory.
    public var volumeMoves: [VolumeMove]
    /// Whether the files say `services: {}`, so that pruning may remove all services.
    public var hasNoServicesOnPurpose = false
    /// A deployment stops at these, unless the stack's last one had them too.
    public var refusedKeys: [RefusedKey] = []
    /// Whether a failed deployment is rolled back as a whole. The command decides that, not the files.
    public var rollsBack = false
    /// The override file that was merged although nobody has named it.
    public var foundOverride: String?
    public var nameSource = StackNameSource.argument
    /// The path of the files' folder if the stack has its name, whatever the name's source.
    public var folder: String?
    /// That path, whatever the stack's name.
    public var projectFolder: String?
    /// By service name, each list sorted by variable.
    public var interpretedLines: [String: [InterpretedLine]] = [:]
    public var missingValues: [MissingValue] = []
    /// The paths of the optional env files that exist.
    public var optionalFiles: Set<String> = []
    /// The variables that env files provide for interpolation, except for encrypted ones.
    public var clearVariables: Set<String> = []
    /// The stored variables whose values the compose files do not spell out.
    public var storedSecrets: [String: String] = [:]
    /// The stored variables that the files use.
    public var usedStoredVariables: [String: String] = [:]
    /// By service name.
    public var dotEnvLines: [String: DotEnvLines] = [:]
    /// The variables that the files would take, in any profile.
    public var namedVariables: Set<String> = []
    /// The unset variables that each line of an env file uses. No message may show them: see ``MissingValue/Cause``.
    public var unsetInLines: [Place: [String]] = [:]
    public var nearMisses: [NearMiss] = []
    /// The declarations of external volumes, by name.
    public var externalVolumes: [String: Place] = [:]
    /// See ``ComposeLoader/checkout``.
    public var checkout: String?
    /// Whether a deployment copies the sources of ``ServicePlan/relativeBinds`` to the nodes.
    public var shipsFiles = false
    /// The networks that have no `attachable` in the files. An existing one may have either value, which depends on
    /// whether a service bound the API's socket when it was created.
    public var unstatedAttachable: Set<String> = []
    public var listedRanges: [ListedRanges] = []
    /// The files that a deployment leaves with the managers.
    public var kept: KeptProject?
    /// Whether it was read from kept files, whose paths mean nothing on this machine.
    public var isFromKeptFiles = false
    /// See ``WrittenSettings/all``.
    public var settings: [String: WrittenSetting] = [:]
    /// The lines of `.env`, or of the files that take its place, and whether there is such a file.
    public var envLines: [String: String] = [:]
    public var hasEnvFile: Bool = false
    /// Nil unless a command has read a folder.
    public var command: FolderDeployment?
    /// The facts that a deployment stores with ``kept``.
    public var origin: StackOrigin?
    /// The pairs of the last deployment, if they were read with the files. See ``DataFolders/pairs``.
    public var formerFolderPairs: [FolderPair]?
    /// The volumes that give way to another relative path. They are not renamed, so their data stays behind.
    public var replacedVolumes: Set<String> = []
}

/// An ignored key without which a service could lose its data or its sandbox: one that Compose refuses too, a near miss
/// of this project's, or a protection that cannot be given.
public struct RefusedKey: Hashable, Sendable {
    /// Such as `services.db.volume`.
    public var path: String
    public var error: ComposeError
    var keyPlace: Place
}

extension StackPlan {
    /// The warnings about the ``refusedKeys``. They apply only if the deployment goes on with those keys.
    public var refusedKeyWarnings: [ComposeWarning] {
        let places = Set(refusedKeys.flatMap { [$0.keyPlace, $0.error.place] })
        return warnings.filter { places.contains($0.place) }
    }

    /// All other warnings.
    public var earlyWarnings: [ComposeWarning] {
        let later = Set(refusedKeyWarnings)
        return warnings.filter { !later.contains($0) }
    }
}

/// A bind whose source is a relative path in the compose file.
public struct RelativeBind: Hashable, Sendable {
    /// The path in the container.
    public var target: String
    /// The absolute path on the machine that reads the file.
    public var path: String
    /// ``path`` for messages.
    public var shownPath: String
    /// ``path`` relative to the project's folder.
    public var writtenPath: String
    /// The name of the volume that ``DataFolders`` may choose for it.
    var volume: String
    /// Whether the file says `rw` or `read_only: false`.
    public var asksToWrite: Bool
    public var place: Place
    /// Takes the place of a look at ``path`` if the plan is from kept files.
    public var keptSource = DataFolders.Source.missing
}

extension StackPlan {
    public init(withoutObjects name: String) {
        self.init(
            name: name, services: [], networks: [], secrets: [], configs: [], warnings: [], logFaults: [:],
            volumeMoves: [])
    }
}

/// A line of an `env_file` whose value differs from its text, which `docker stack deploy` passes on unchanged.
public struct InterpretedLine: Hashable, Sendable {
    public var variable: String
    /// The text after the equals sign.
    public var literal: String
    public var value: String
    public var place: Place
    /// Whether the text has no quotes and loses a `$` or a `#…`, which may be part of a password.
    public var losesCharacters: Bool
}

/// The source of a stack's name, in order of precedence.
public enum StackNameSource: Hashable, Sendable {
    case argument
    /// `name:`
    case file
    /// COMPOSE_PROJECT_NAME
    case variable
    /// The folder of the first file; see ``ComposeLoader/namingFolder``.
    case folder(String)
}

/// Labels that assign objects to a stack. They are Docker's, so that its tools see the same stacks.
public enum StackLabels {
    /// The stack name, on every object of the stack.
    public static let namespace = "com.docker.stack.namespace"
    /// On a service: its image as the file has it, without a digest.
    public static let image = ServiceSpec.imageLabel
    /// On a service: the keys of its `depends_on`, separated by commas. Not a Docker label.
    public static let dependencies = ServiceSpec.dependenciesLabel
    /// On a service: ``StackPlan/folder``. Not a Docker label.
    public static let folder = ServiceSpec.folderLabel
    /// On a service and its containers: the settings that hold values of encrypted files or stored variables,
    /// separated by commas. Not a Docker label.
    public static let encrypted = ServiceSpec.encryptedLabel
    /// On a service: each ``VariableTemplate`` of its environment, in JSON, for the dashboard's editor. Not a Docker label.
    /// The word "secret" hides it from viewers.
    public static let templates = OwnLabel.templates.name
    /// On a secret or config with an explicit name: the first digits of its content's hash, because a secret's content
    /// cannot be read back. Also on one whose name has a salted hash, to show that a deployment has made it. Not a
    /// Docker label.
    public static let content = OwnLabel.content.name
}

public struct ServicePlan: Hashable, Sendable {
    /// Its key in the file, without the stack's name.
    public var key: String
    /// The spec without networks, secrets and configs, which are listed by name below.
    public var spec: ServiceSpec
    public var networks: [NetworkUse]
    public var secrets: [FileUse]
    public var configs: [FileUse]
    /// Services of the same plan to wait for, sorted by name. Never cyclic.
    public var dependencies: [ServiceDependency]
    /// Whether every deployment resolves the image's tag at the registry again: `pull_policy: always`.
    public var looksUpImage: Bool
    /// The command to run before the service is created or updated.
    public var preDeploy: PreDeploy?
    public var build: BuildDefinition?
    /// Whether the file sets the endpoint mode. If not, an existing service keeps its mode.
    public var choosesEndpointMode = false
    /// Whether the file has a `monitor` period for updates. The first deployment is then watched strictly.
    public var setsMonitor = false
    /// Whether the file has `restart` or a `restart_policy`.
    public var statesRestart = false
    public var edition: Edition?
    /// Nil with `x-swarm-defaults: false`.
    public var defaults: FilledDefaults?
    /// See ``ServiceProcedure/appliesUserNamespace``.
    public var appliesUserNamespace = true
    public var appliesStartSteps = true
    /// Why its `pre_start` cannot run; nil if it can, or if it has none.
    public var startStepFault: String?
    /// Whether its `x-egress` comes from the edition.
    public var hasDefaultEgress = false
    /// The values of the stored variables that it uses.
    public var storedValues: [String] = []
    /// Sorted by target.
    public var relativeBinds: [RelativeBind] = []
    /// The ``RelativeBind/writtenPath`` of each relative bind that has become a volume, by target.
    public var folderPaths: [String: String] = [:]
    /// The targets of the binds whose missing source is created: those of the short syntax that the stack writes to.
    public var createdBinds: Set<String> = []
    /// Set if `container_name` has added an alias in any of the networks.
    public var containerName: ContainerAlias?
    /// The `container_name` by which commands find its task, even if that is no alias.
    public var lookupName: String?
    /// The keys of the services in its `links`.
    public var linkedServices: [String] = []
    /// The TCP ports of `expose`.
    public var exposedPorts: Set<UInt16> = []
    /// Nil unless it asks for GPUs by `gpus` or `deploy.resources.reservations.devices`.
    var gpuReservation: GPUReservation?
}

/// A network of a service.
public struct NetworkUse: Hashable, Sendable {
    /// The network's name in the cluster.
    public var network: String
    public var aliases: [String]
    /// The static address of the service's single task; nil to allocate one.
    public var address: IPv4Address?
    /// The position of the address in the file.
    public var addressPlace: Place?
    /// Whether the last alias is there only because it is the service's ``ServicePlan/containerName``.
    public var hasContainerName = false

    public init(network: String, aliases: [String], address: IPv4Address? = nil) {
        self.network = network
        self.aliases = aliases
        self.address = address
    }
}

/// A secret or config as a file in a service's containers.
public struct FileUse: Hashable, Sendable {
    /// The object's name in the cluster.
    public var name: String
    public var target: String
    public var uid: UInt32
    public var gid: UInt32
    public var mode: UInt32

    public init(name: String, target: String, uid: UInt32 = 0, gid: UInt32 = 0, mode: UInt32 = 0o444) {
        self.name = name
        self.target = target
        self.uid = uid
        self.gid = gid
        self.mode = mode
    }
}

public enum NetworkPlan: Hashable, Sendable {
    case created(NetworkSpec)
    /// Must already exist, or the deployment fails.
    case external(name: String, place: Place)

    var spec: NetworkSpec? { if case .created(let spec) = self { spec } else { nil } }

    public var name: String {
        switch self {
        case .created(let spec): spec.name
        case .external(let name, _): name
        }
    }
}

/// A secret or a config.
public struct PayloadPlan: Hashable, Sendable {
    public enum Source: Hashable, Sendable {
        /// `isVersioned`: the name contains the content's hash, so changed content creates a new object.
        case created(labels: [String: String], data: [UInt8], isVersioned: Bool)
        /// Must already exist, or the deployment fails.
        case external
    }

    /// The object's name in the cluster.
    public var name: String
    public var source: Source
    /// Whether its placeholders are expanded for each task: `template_driver: golang`.
    public var isTemplate = false
    /// Where it is declared.
    public var place: Place
}

extension PayloadPlan {
    public static func external(_ name: String, at place: Place) -> PayloadPlan {
        PayloadPlan(name: name, source: .external, place: place)
    }
}
