/// The labels below `swarm.`, in which this project stores what Docker's API has no field for. Every client passes
/// labels through unchanged. `docs/reference/keys.md` lists those that people set.
///
/// A case with keys stands for a family, such as `swarm.readiness.tcp`. The type that parses the family has its keys.
public enum OwnLabel: String, Hashable, Sendable, CaseIterable {
    // Services, set by people.
    case affinity = "swarm.affinity"
    case autoscale = "swarm.autoscale"
    case autoUpdate = "swarm.auto-update"
    case awaitBackups = "swarm.stack.await-backups"
    case canary = "swarm.canary"
    case clientAddress = "swarm.ports.client-address"
    case disconnect = "swarm.disconnect"
    case http = "swarm.http"
    case httpOption = "swarm.http-option"
    case job = "swarm.job"
    case kitSkip = "swarm.kit.skip"
    case manualUpdates = "swarm.stack.manual-updates"
    case names = "swarm.names"
    case orderFallback = "swarm.stack.order-fallback"
    case quorum = "swarm.quorum"
    case readiness = "swarm.readiness"
    case rebalance = "swarm.rebalance"
    case savedBinds = "swarm.stack.backup"
    case sharedVolumes = "swarm.shared-volumes"
    case sleep = "swarm.sleep"
    case sticky = "swarm.sticky"

    // Containers.
    case allow = "swarm.allow"
    case appArmorRequired = "swarm.apparmor.required"
    case copiedFiles = "swarm.copied-files"
    case domainName = "swarm.domainname"
    case egress = "swarm.egress"
    case firstAnswer = "swarm.first-answer"
    case networkOf = "swarm.network-of"
    case networkOfHealthy = "swarm.network-of.healthy"
    case userNamespace = "swarm.userns"

    // Volumes.
    case backup = "swarm.backup"
    case standby = "swarm.standby"

    // Nodes.
    case entryNode = "swarm.http.entry"
    case gitBuilder = "swarm.git.builder"

    // Records of deployments and migrations. A newer client may add keys below `stack`.
    case stack = "swarm.stack"
    case build = "swarm.stack.build"
    case containerName = "swarm.stack.container-name"
    case content = "swarm.stack.content"
    case createdBinds = "swarm.stack.create"
    case dependencies = "swarm.depends-on"
    case encrypted = "swarm.stack.encrypted"
    case exposedPorts = "swarm.stack.expose"
    case folder = "swarm.stack.folder"
    case hook = "swarm.pre-deploy"
    /// Stored by 0.8.0 and 0.9.0, and without effect.
    case keepVisitors = "swarm.stack.keep-visitors"
    /// With `true`, a crash of a new task ends its update with a rollback instead of a pause, where no data is at risk.
    case undoesCrashes = "swarm.stack.undo-crashes"
    /// With `true`, the service's ``rebalance`` is no default, although it has the default's value.
    case statedRebalance = "swarm.stack.stated-rebalance"
    case optionalEgress = "swarm.optional-egress"
    case relativeBinds = "swarm.stack.relative"
    case sharingGroup = "swarm.stack.group"
    case templates = "swarm.stack.secret-templates"
    case variables = "swarm.stack.variables"
    case migrationOrigin = "swarm.migration.origin"
    case migration = "swarm.migration"
    case migrationHelper = "swarm.migration.helper"
    case migrationPhase = "swarm.migration.phase"
    case migrationReturns = "swarm.migration.returns"
    case migrationRun = "swarm.migration.run"

    // Records of swarmd.
    case appArmorProtection = "swarm.protection.apparmor"
    case ingressProtection = "swarm.protection.ingress"
    case asideOf = "swarm.volume.aside-of"
    case copy = "swarm.volume.copy"
    case expires = "swarm.volume.expires"
    case slot = "swarm.volume.slot"
    case target = "swarm.volume.target"
    case confinedFolder = "swarm.folder.confined"
    case fileHost = "swarm.file.host"

    public var row: Row {
        switch self {
        case .affinity: Row([.service], .settings, .deployer, extent: .keys, onContainer: .refused)
        case .autoscale: Row([.service], .settings, .deployer, extent: .keys, onContainer: .refused)
        case .autoUpdate: Row([.service], .schedule, .deployer, onContainer: .warned)
        case .awaitBackups: Row([.service], .boolean, .deployer)
        case .canary: Row([.service], .settings, .deployer, extent: .nameAndKeys, onContainer: .refused)
        case .clientAddress: Row([.service], .word, .deployer, onContainer: .warned)
        case .disconnect: Row([.service], .settings, .deployer, extent: .keys, onContainer: .refused)
        case .http: Row([.service], .settings, .deployer, extent: .nameAndKeys, onContainer: .refused)
        case .httpOption: Row([.service], .settings, .deployer, extent: .keys, onContainer: .refused)
        case .job: Row([.service], .settings, .deployer, extent: .keys, onContainer: .warned)
        case .kitSkip: Row([.service], .paths, .deployer)
        case .manualUpdates: Row([.service], .boolean, .deployer)
        case .names: Row([.service], .word, .deployer, onContainer: .refused)
        case .orderFallback: Row([.service], .word, .deployer)
        case .quorum: Row([.service], .name, .deployer, onContainer: .refused)
        case .readiness: Row([.service], .settings, .deployer, extent: .keys, onContainer: .refused)
        case .rebalance: Row([.service], .duration, .deployer, onContainer: .refused)
        case .savedBinds: Row([.service], .paths, .deployer)
        case .sharedVolumes: Row([.service], .boolean, .deployer)
        case .sleep: Row([.service], .duration, .deployer, onContainer: .refused)
        case .sticky: Row([.service], .boolean, .deployer, onContainer: .refused)
        case .allow: Row([.container], .addresses, .deployer, extent: .keys)
        case .appArmorRequired: Row([.container], .boolean, .deployer)
        case .copiedFiles: Row([.container], .paths, .client)
        case .domainName: Row([.container], .name, .deployer)
        case .egress: Row([.container], .addresses, .deployer)
        case .firstAnswer: Row([.container], .text, .deployer)
        case .networkOf: Row([.container], .name, .deployer)
        case .networkOfHealthy: Row([.container], .boolean, .deployer)
        case .userNamespace: Row([.container], .word, .deployer)
        case .backup: Row([.volume], .settings, .deployer, extent: .nameAndKeys)
        case .standby: Row([.volume], .duration, .deployer)
        case .entryNode: Row([.node], .boolean, .administrator)
        case .gitBuilder: Row([.node], .boolean, .administrator)
        case .stack: Row([.service], .settings, .client, extent: .keys)
        case .build: Row([.service], .text, .client)
        case .containerName: Row([.service], .name, .client)
        case .content: Row([.secret, .config], .text, .client)
        case .createdBinds: Row([.service], .paths, .client)
        case .dependencies: Row([.service], .text, .client)
        case .encrypted: Row([.service, .container], .text, .client)
        case .exposedPorts: Row([.service], .text, .client)
        case .folder: Row([.service], .text, .client)
        case .hook: Row([.service], .name, .client)
        case .keepVisitors: Row([.service], .boolean, .client)
        case .undoesCrashes: Row([.service], .boolean, .client)
        case .statedRebalance: Row([.service], .boolean, .client)
        case .optionalEgress: Row([.container], .boolean, .client)
        case .relativeBinds: Row([.service], .paths, .client)
        case .sharingGroup: Row([.service], .text, .client)
        case .templates: Row([.service], .text, .client)
        case .variables: Row([.service], .text, .client)
        case .migrationOrigin: Row([.service, .secret], .text, .client)
        case .migration: Row([.container, .volume], .text, .administrator)
        case .migrationHelper: Row([.service, .container], .boolean, .administrator)
        case .migrationPhase: Row([.config], .word, .administrator)
        case .migrationReturns: Row([.config], .text, .administrator)
        case .migrationRun: Row([.config], .text, .administrator)
        case .appArmorProtection: Row([.cluster], .boolean, .daemon)
        case .ingressProtection: Row([.cluster], .boolean, .daemon)
        case .asideOf: Row([.volume], .name, .daemon)
        case .copy: Row([.volume], .word, .daemon)
        case .expires: Row([.volume], .text, .daemon)
        case .slot: Row([.volume], .text, .daemon)
        case .target: Row([.volume], .text, .daemon)
        case .confinedFolder: Row([.backup], .text, .daemon)
        case .fileHost: Row([.backup], .name, .daemon)
        }
    }
}

extension OwnLabel {
    public struct Row: Sendable {
        public let holders: [Holder]
        public let value: Value
        public let setter: Setter
        public let extent: Extent
        public let onContainer: Misplacement

        fileprivate init(
            _ holders: [Holder], _ value: Value, _ setter: Setter, extent: Extent = .name,
            onContainer: Misplacement = .ignored
        ) {
            (self.holders, self.value, self.setter) = (holders, value, setter)
            (self.extent, self.onContainer) = (extent, onContainer)
        }
    }

    /// The kind of object on which a label has its effect.
    public enum Holder: String, Sendable { case service, container, volume, secret, config, node, cluster, backup }

    public enum Value: String, Sendable {
        case boolean, duration, schedule, name, addresses, text
        /// One of a few fixed words.
        case word
        /// Targets of mounts, separated by colons.
        case paths
        /// Each key of the family has a type of its own.
        case settings
    }

    public enum Setter: String, Sendable {
        /// Anybody who may deploy the stack. Confinement may still check the value.
        case deployer
        /// `swarmctl`, also with a deployer's rights.
        case client
        case administrator
        case daemon

        public var includesDeployers: Bool { self == .deployer || self == .client }
    }

    /// The names that belong to a case: its own, those that continue it with a dot, or both.
    public enum Extent: Sendable { case name, keys, nameAndKeys }

    /// The response to a service's label on a container. A compose file gets a warning for a refused one, too.
    public enum Misplacement: Comparable, Sendable { case ignored, warned, refused }

    public static let prefix = "swarm."

    public var name: String { rawValue }

    /// The beginning of the names of a family's keys.
    public var keyPrefix: String { name + "." }

    /// Whether the label is this one, or of its family. Unknown keys count too, so that their parser refuses them.
    public func covers(_ label: String) -> Bool {
        guard label.hasPrefix(name) else { return false }
        guard let next = label.utf8.dropFirst(name.utf8.count).first else { return row.extent != .keys }
        return next == UInt8(ascii: ".") && row.extent != .name
    }

    /// The rows of the label and of its families.
    public static func rows(of label: String) -> [Row] {
        label.hasPrefix(prefix) ? allCases.filter { $0.covers(label) }.map(\.row) : []
    }

    public static func misplacement(onContainer label: String) -> Misplacement {
        rows(of: label).map(\.onContainer).max() ?? .ignored
    }

    public static func isForDeployers(_ label: String, on holder: Holder) -> Bool {
        rows(of: label).contains { $0.holders.contains(holder) && $0.setter.includesDeployers }
    }
}
