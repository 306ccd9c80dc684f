import Access
import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// The content of ``WrittenFiles/settings``.
struct KeptSettings: Codable {
    /// The part of a service's setting that holds a decrypted value. Offsets are in bytes.
    struct Spot: Codable {
        var service = ""
        var field = ""
        var start = 0
        var end = 0
        var fieldBytes = 0
    }

    static let currentVersion = 1

    var version = currentVersion
    var notes: KeptProject.Notes
    /// By the keys of ``KeptProject/decrypted``.
    var spots: [String: [String: Spot]]
    /// The managers serve this member alone, at `GET /stacks/origins`.
    var origin: StackOrigin?

    /// The texts of the services' settings, by service and field.
    typealias Texts = [String: [String: String]]

    static func texts(of spec: Docker.ServiceSpec, hook: ServiceProcedure.Hook?) -> [String: String] {
        var texts = SpecFields(spec) { $0 }.texts
        let container = spec.TaskTemplate?.ContainerSpec
        // A label has the image without its digest, and these have the words without JSON's escapes.
        texts["image"] = nil
        texts["command"] = container?.Args?.joined(separator: " ")
        texts["entrypoint"] = container?.Command?.joined(separator: " ")
        texts["healthcheck.test"] = container?.Healthcheck?.Test?.joined(separator: " ")
        texts["x-pre-deploy"] = hook.map {
            ($0.entrypoint + $0.command + $0.environment + [$0.image]).joined(separator: " ")
        }
        return texts
    }

    /// Prefers the variable of the same name, then any variable, then the shortest setting.
    static func spot(of value: String, named name: String, in texts: Texts) -> Spot {
        var best: (rank: (Int, Int, String, String), spot: Spot)?
        for (service, fields) in texts {
            for (field, text) in fields {
                let kind = field == "environment.\(name)" ? 0 : field.hasPrefix("environment.") ? 1 : 2
                let rank = (kind, text.utf8.count, service, field)
                guard best.map({ rank < $0.rank }) ?? true,
                    let start = text == value ? 0 : Array(text.utf8).firstRange(of: Array(value.utf8))?.lowerBound
                else { continue }
                let end = start + value.utf8.count
                best = (rank, Spot(service: service, field: field, start: start, end: end, fieldBytes: text.utf8.count))
            }
        }
        return best?.spot ?? Spot()
    }

    /// Nil if the setting is gone, or has changed so that the value's place is unknown.
    static func value(at spot: Spot, in texts: Texts) -> String? {
        guard let text = texts[spot.service]?[spot.field] else { return nil }
        if spot.start == 0, spot.end == spot.fieldBytes { return text }
        guard text.utf8.count == spot.fieldBytes, 0 <= spot.start, spot.start <= spot.end else { return nil }
        return String(decoding: text.utf8.prefix(spot.end).dropFirst(spot.start), as: UTF8.self)
    }
}

extension KeptProject {
    /// Takes the decrypted values from the running services.
    init(_ written: WrittenFiles, texts: KeptSettings.Texts = [:]) throws {
        guard let settings = try? DockerJSON.decode(KeptSettings.self, from: Array(written.settings.utf8)),
            settings.version == KeptSettings.currentVersion,
            // An editor opens these paths, and only those of the files are checked.
            Set(settings.notes.composeFiles).isSubset(of: written.files.map(\.path))
        else {
            throw CommandFailure(
                "the stack's kept files are not of format \(KeptSettings.currentVersion): upgrade swarmctl, or deploy "
                    + "from the stack's folder")
        }
        self.init(folder: written.folder)
        for file in written.files { files[file.path] = file.content }
        (values, notes, isUntrusted) = (written.values, settings.notes, written.isUntrusted)
        for (scope, spots) in settings.spots {
            for (name, spot) in spots {
                decrypted[scope, default: [:]][name] =
                    KeptSettings.value(at: spot, in: texts) ?? Self.placeholder(for: name)
            }
        }
    }
}

extension StackPlan {
    /// The files that the deployment of this plan keeps; nil if there are none, or they are too large.
    func writtenFiles() throws -> WrittenFiles? {
        guard var project = kept else { return nil }
        project.noteBinds(of: self)
        var texts: KeptSettings.Texts = [:]
        for service in services where project.decrypted.values.contains(where: { !$0.isEmpty }) {
            texts[service.spec.name] = KeptSettings.texts(
                of: Docker.ServiceSpec(service.spec), hook: service.procedure.hook)
        }
        let spots = project.decrypted.mapValues { values in
            Dictionary(uniqueKeysWithValues: values.map { ($0, KeptSettings.spot(of: $1, named: $0, in: texts)) })
        }
        var written = WrittenFiles()
        written.files = project.files.sorted { $0.key < $1.key }.map { WrittenFiles.File(path: $0, content: $1) }
        (written.folder, written.values, written.isUntrusted) = (project.folder, project.values, project.isUntrusted)
        written.settings = try DockerJSON.text(KeptSettings(notes: project.notes, spots: spots, origin: origin))
        return written.byteCount <= DeploymentLimits.keptFileBytes ? written : nil
    }

    /// Refuses a relative bind of kept files whose source would have to be read on this machine.
    func checkNothingToShip() throws {
        guard let bind = services.flatMap(\.relativeBinds).first(where: ships) else { return }
        let remedy =
            kept?.notes.isFromBrowser == true
            ? "add the file in the dashboard's editor, call it a folder there, or mount a volume"
            : "write a config with content:, mount a volume, or deploy from the stack's folder"
        throw CommandFailure(
            "\(bind.place): the stack does not keep \(bind.writtenPath), so it cannot be shipped: \(remedy)")
    }

    /// Lets a plan from kept files run the images that were built, and hide the settings that were hidden.
    mutating func keepAsDeployed(_ objects: StackObjects) throws {
        for (index, service) in services.enumerated() {
            let (image, former) = (service.spec.task.container.image, objects.service(named: service.spec.name)?.Spec)
            if let build = service.build, !RegistryAccount.namesRegistry(image),
                former?.Labels?[StackLabels.image] != image
            {
                throw CommandFailure(
                    "\(build.place): the image \(image) would have to be built, but the stack does not keep its "
                        + "context: deploy from the stack's folder")
            }
            (services[index].build, services[index].looksUpImage) = (nil, false)
            guard let former else { continue }
            // The label depends on values that are not kept.
            let (old, new) = (DecryptedSettings(former.Labels ?? [:]), DecryptedSettings(service.spec.labels))
            var names: [String] = []
            if old != DecryptedSettings() || new != DecryptedSettings() {
                let deployed = SpecFields(former) { $0 }.texts
                names = SpecFields(Docker.ServiceSpec(service.spec)) { $0 }.names { name, text in
                    old.contains(name) || new.contains(name) && deployed[name] != text
                }
            }
            services[index].spec.labels[StackLabels.encrypted] = nil
            services[index].spec.task.container.labels[StackLabels.encrypted] = nil
            services[index].spec.label(encrypted: names)
        }
    }
}
