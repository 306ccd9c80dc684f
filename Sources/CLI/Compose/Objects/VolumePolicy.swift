public import ClusterModel
import DockerSchema
import Primitives

/// The keys `x-backup` and `x-standby` of a volume. Docker's client drops extension keys, so they are translated into
/// labels of the volume's mounts, which work with both clients.
struct VolumePolicy {
    static let keys = ["x-backup", "x-standby"]

    private let volume: Field
    /// The volume's name on the nodes.
    let name: String
    private(set) var labels: [String: String] = [:]

    /// - Returns: nil if the volume has neither key.
    init?(_ volume: Field, named name: String, stack: String) throws(ComposeError) {
        self.volume = volume
        self.name = name
        if let backup = volume.written("x-backup"), !volume.declinesBackups { try readBackup(backup, stack: stack) }
        if let standby = volume.written("x-standby"), Scalars.bool(try standby.nonEmptyText()) != false {
            // Stored specs have `24h`, and an unchanged file must not change them.
            labels[Standby.label] = try standby.nonEmptyText() == "1d" ? "24h" : standby.nonEmptyText()
            do throws(Failure) {
                _ = try Standby.interval(in: labels)
            } catch { throw ComposeError("\(standby.path): \(error.fault(of: Standby.label))", at: standby.place) }
        }
        if labels.isEmpty { return nil }
    }

    private mutating func readBackup(_ backup: Field, stack: String) throws(ComposeError) {
        guard backup.element.isMap else { return try add(.repository, try backup.nonEmptyText(), backup) }
        let known = BackupPolicy.Label.allCases.map(\.composeKey)
        if let other = try backup.members().first(where: { !known.contains($0.key) }) {
            throw ComposeError(
                "\(other.path) is not one of \(known.joined(separator: ", "))" + KnownKeys.advice(for: other),
                at: other.keyPlace)
        }
        let isOfKit =
            backup.written("before") != nil && KitDump.kitLabels.allSatisfy { backup.written($0.composeKey) == nil }
        guard isOfKit || backup.written("to") != nil else {
            throw ComposeError(
                "\(backup.path).to is missing: write a repository, such as s3:s3.amazonaws.com/bucket or /mnt/backup. "
                    + "With a recovery kit, which has its own at, timezone and keep, before alone is enough",
                at: backup.keyPlace)
        }
        // In this order each label is valid with those before it, so that a fault belongs to the newest.
        for label in BackupPolicy.Label.allCases {
            guard let field = backup.written(label.composeKey) else { continue }
            switch label {
            case .keep: try add(label, try field.texts().joined(separator: " "), field)
            case .service:
                guard backup.written("before") != nil else { throw field.error("has no effect without before") }
                try add(label, "\(stack)_\(try field.nonEmptyText())", field)
            case .freeze:
                let text = try field.nonEmptyText()
                try add(label, Scalars.bool(text) == false ? "false" : text, field)
            case .repository, .times, .timeZone, .before: try add(label, try field.nonEmptyText(), field)
            }
        }
    }

    private mutating func add(_ label: BackupPolicy.Label, _ text: String, _ field: Field) throws(ComposeError) {
        labels[label.rawValue] = text
        do throws(Failure) {
            _ = try BackupPolicy.check(labels)
        } catch { throw ComposeError("\(field.path): \(error.fault(of: label.rawValue))", at: field.place) }
        if label == .repository, StorageBackend(location: text) == nil {
            let prefixes = StorageBackend.allCases.dropFirst().map { "\($0.rawValue):" }.joined(separator: " ")
            throw field.error("must be an absolute path, or begin with one of \(prefixes)")
        }
    }

    /// Whether the field has a value that would make sense for one of ``keys``.
    fileprivate static func fits(_ field: Field, _ key: String) -> Bool {
        guard let text = (key == "x-backup" ? field.written("to") ?? field : field).element.text else { return false }
        return key == "x-backup" ? StorageBackend(location: text) != nil : Duration(goNotation: text) != nil
    }

    /// Checks the keys against the services that mount the volume.
    func check(_ services: [ServicePlan], _ diagnostics: inout Diagnostics) throws(ComposeError) {
        let users = services.filter { $0.spec.mounts(name) }.map(\.key)
        guard !users.isEmpty else {
            for field in Self.keys.compactMap(volume.written) {
                diagnostics.warn(
                    "\(field.path) has no effect, because no service mounts the volume", at: field.keyPlace)
            }
            return
        }
        guard let backup = volume.written("x-backup"), let before = backup.written("before") else { return }
        let choice = users.joined(separator: ", ")
        guard let service = backup.written("service") else {
            if users.count == 1 { return }
            throw ComposeError(
                "\(before.path) needs service, since several services mount the volume: \(choice)", at: before.keyPlace)
        }
        let key = try service.text()
        guard users.contains(key) else {
            throw service.error("must be a service that mounts the volume (\(choice)), not \"\(key)\"")
        }
    }
}

extension Field {
    /// Whether a volume, mount or service has `x-backup: false`, which keeps it out of a recovery kit.
    var declinesBackups: Bool { written("x-backup")?.element.text.flatMap { Scalars.bool($0) } == false }
    /// Whether this is a bind with `x-backup: true`.
    var asksForBackups: Bool {
        written("type")?.element.text == "bind"
            && written("x-backup")?.element.text.flatMap { Scalars.bool($0) } == true
    }
}

extension BackupPolicy.Label {
    /// The label's key below `x-backup`.
    public var composeKey: String {
        self == .repository ? "to" : String(rawValue.dropFirst(Self.repository.rawValue.count + 1))
    }
}

extension Diagnostics {
    /// Finds misspelt keys of a volume, which would pass as extensions and leave it unprotected. A similar key with
    /// another kind of value may be the user's own, and is only a warning.
    mutating func misspeltPolicies(of volume: Field) throws(ComposeError) {
        for field in try volume.members() where field.key.hasPrefix("x-") && !VolumePolicy.keys.contains(field.key) {
            guard let near = Misspelling.near(field.key, among: VolumePolicy.keys).first else { continue }
            if volume.written(near) == nil, VolumePolicy.fits(field, near) {
                throw ComposeError(
                    "\(field.path) would leave the volume unprotected: write \(near), or rename the key if it is your own",
                    at: field.keyPlace)
            }
            misspelt(field, advice: "; did you mean \(near)?", isOurs: KnownKeys.isSlip(field.key, of: near))
        }
    }

    /// Warns about a volume's keys at a service or one of its mounts.
    mutating func misplacedPolicies(in place: Field) {
        for field in VolumePolicy.keys.compactMap(place.written)
        where field.key != "x-backup" || !(place.declinesBackups || place.asksForBackups) {
            misspelt(
                field, advice: ": it belongs to a volume in the top-level section volumes",
                isOurs: VolumePolicy.fits(field, field.key))
        }
    }
}
