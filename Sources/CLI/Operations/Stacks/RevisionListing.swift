package import DockerSchema
import Primitives
package import StackClient

/// The table of `stack history` and `service history`.
package enum RevisionListing {
    /// Describes a revision that differs only in settings that its reader does not get, such as variables.
    package static let noVisibleChange = "no visible change"

    package static func short(_ commit: String) -> String { String(commit.prefix(12)) }

    /// `app_web: image web:1 → web:2, deploy.replicas 2 → 3; app_db added`
    package static func changes(
        from old: Docker.Revision, to new: Docker.Revision, network: (String) -> String
    ) -> String { lines(from: old, to: new, network: network, text: \.text).joined(separator: "; ") }

    /// One line for each service that differs.
    package static func lines(
        from old: Docker.Revision, to new: Docker.Revision, network: (String) -> String, text: (FieldChange) -> String?
    ) -> [String] {
        func byName(_ revision: Docker.Revision) -> [String: Docker.ServiceSpec] {
            Dictionary(revision.Services.map { ($0.Name ?? "", $0) }) { first, _ in first }
        }
        let (before, after) = (byName(old), byName(new))
        return Set(before.keys).union(after.keys).sorted().compactMap { name -> String? in
            switch (before[name], after[name]) {
            case (let old?, let new?):
                if old == new { return nil }
                let changes = SpecFields(old, network: network).changes(to: SpecFields(new, network: network))
                    .compactMap(text)
                return changes.isEmpty ? nil : "\(name): " + changes.joined(separator: ", ")
            case (nil, _): return "\(name) added"
            default: return "\(name) removed"
            }
        }
    }
}
