import ClusterModel
import Compose
import DockerSchema

/// The settings that `stack edit` or the dashboard has changed, which other files must not undo unasked. Pure.
struct EditedSettings {
    private let edits: [String: StackOrigin.Edit]

    init(_ edits: [String: StackOrigin.Edit]) { self.edits = edits }

    private static func byDigest(_ settings: [String: WrittenSetting]) -> [String: WrittenSetting] {
        Dictionary(settings.map { (KnownInputs.digest($0.key), $0.value) }) { first, _ in first }
    }

    private static func digest(of setting: WrittenSetting, for edit: StackOrigin.Edit) -> String {
        KnownInputs.digest(edit.isOfText ? setting.text : setting.written)
    }

    /// Adds the changes of one more edit, and drops those that it takes back.
    ///
    /// - Parameter original: nil if the files before the edit are not known.
    func adding(from original: [String: WrittenSetting]?, to edited: [String: WrittenSetting])
        -> [String: StackOrigin.Edit]
    {
        let new: [String: WrittenSetting] = Self.byDigest(edited)
        let old: [String: WrittenSetting] = original == edited ? new : original.map(Self.byDigest) ?? new
        var result: [String: StackOrigin.Edit] = edits
        for (key, setting) in old.merging(new, uniquingKeysWith: { first, _ in first }) where result[key] == nil {
            if old[key] == new[key] { continue }
            // An edit of `.env` changes the text of a setting, but not how it is written.
            var edit = StackOrigin.Edit(path: setting.path, isOfText: old[key]?.written == new[key]?.written)
            edit.before = old[key].map { Self.digest(of: $0, for: edit) }
            result[key] = edit
        }
        for (key, edit) in result { result[key]?.after = new[key].map { Self.digest(of: $0, for: edit) } }
        return result.filter { $0.value.before != $0.value.after }
    }

    /// The names of the edited files that services mount.
    var mountedFiles: [String] { edits.values.compactMap { WrittenSetting.fileName(in: $0.path) } }

    /// The edits that the plan's files lack, unless the running services would not notice.
    ///
    /// - Parameter spared: the services that stay as they are, or whose update has failed and may need the former files.
    func undone(by plan: StackPlan, running: [Docker.ServiceSpec], spared: [String]) -> [DeploymentLoss] {
        if edits.isEmpty { return [] }
        let settings: [String: WrittenSetting] = Self.byDigest(plan.settings)
        let lacking = edits.filter { key, edit in
            let digests: [String?] = [settings[key]?.written, settings[key]?.text].map {
                $0.map { KnownInputs.digest($0) }
            }
            let service: String? = WrittenSetting.inService(edit.path).map { "\(plan.name)_\($0.key)" }
            return !digests.contains(edit.after) && !spared.contains(service ?? "")
        }
        let subjects = Set(lacking.values.map(\.path)).compactMap { Self.subject(at: $0, in: plan, running) }
        let remedy: String =
            plan.checkout == nil
            ? "Make that change here too, as `swarmctl stack files \(plan.name)` shows it"
            : "Commit the edit, which `swarmctl stack files \(plan.name)` shows"
        return Set(subjects).sorted().map {
            DeploymentLoss(
                summary: "the edit of \($0) in the dashboard or by `stack edit` would be undone", remedy: remedy)
        }
    }

    /// Names the setting at a path; nil if the deployment does not change it, as it is only spelt in another way.
    private static func subject(at path: String, in plan: StackPlan, _ running: [Docker.ServiceSpec]) -> String? {
        guard let (key, field) = WrittenSetting.inService(path) else {
            if let name = WrittenSetting.fileName(in: path) { return name }
            // The declaration of a volume or network belongs to a service's setting, which has its own edit.
            return path.hasPrefix("x-") || path.split(separator: ".").count > 2 ? path : nil
        }
        let name: String = "\(plan.name)_\(key)"
        let old: Docker.ServiceSpec? = running.first { $0.Name == name }
        let new: Docker.ServiceSpec? = plan.service(named: name).map { Docker.ServiceSpec($0.spec) }
        guard let old, let new else { return old == nil && new == nil ? nil : "service \(name)" }
        let texts: [[String: String]] = [old, new].map { spec in
            SpecFields(spec) { $0 }.texts.filter { $0.key == field || $0.key.hasPrefix(field + ".") }
        }
        return texts[0] == texts[1] && !texts[0].isEmpty ? nil : "\(field) of service \(name)"
    }
}
