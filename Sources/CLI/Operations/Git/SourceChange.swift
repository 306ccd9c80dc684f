package import SourceSchema
import StackClient
import SwarmClient

/// A setting of a followed stack, by the name that `git follow --unset` takes.
package enum SourceSetting: String, CaseIterable, Sendable {
    case branch
    case composeFile = "compose-file"
    case edition, env
    case hostName = "host-name"
    case interval, username, token
    case knownHosts = "known-hosts"
    case caFile = "ca-file"
    case notify, previews
    case previewDomain = "preview-domain"
    case previewLimit = "preview-limit"
    case previewEnv = "preview-env"
    case previewSecret = "preview-secret"
}

/// Completes the options of `git follow` with the stored settings. Pure.
///
/// It never sends stored credentials or trust back: the daemon keeps those, and only for an unchanged URL.
package struct SourceChange {
    /// The request's body.
    private(set) var settings: SourceSettings
    /// One line for each setting that stays without being given.
    package private(set) var kept: [String] = []
    /// The settings that end with the former URL.
    private(set) var dropped: [SourceSetting] = []
    private let stored: SourceSettings
    private let unset: Set<SourceSetting>

    /// - Parameters:
    ///   - given: nil in each field that has no option. Its branch is ignored.
    ///   - view: the stack's source, if it has one.
    package init(
        _ given: SourceSettings, branch: String?, unset: [SourceSetting], removedVariables: [String],
        over view: SourceView?
    ) throws {
        settings = given
        stored = view?.Settings ?? SourceSettings(URL: given.URL, Branch: SourceSettings.usualBranch)
        self.unset = Set(unset)
        let chosen = try merged(.branch, branch, view?.Settings?.Branch) { $0 }
        settings.Branch = chosen ?? SourceSettings.usualBranch
        try merge(.composeFile, \.Files) { $0.joined(separator: ", ") }
        try merge(.edition, \.Edition) { $0 }
        if stored.Edition != nil { settings.Edition = settings.Edition ?? "" }
        try mergeVariables(removing: removedVariables)
        try merge(.hostName, \.Host) { $0 }
        try merge(.interval, \.Interval) { $0 }
        try merge(.notify, \.Notify, text: SourceChange.server)
        try merge(.previews, \.Previews) { $0.joined(separator: ", ") }
        if settings.Previews?.isEmpty == false {
            try merge(.previewDomain, \.PreviewDomain) { $0 }
            try merge(.previewLimit, \.PreviewLimit) { String($0) }
            try merge(.previewSecret, \.PreviewSecrets) { $0.joined(separator: ", ") }
            // The daemon keeps what is omitted.
            if stored.PreviewSecrets != nil { settings.PreviewSecrets = settings.PreviewSecrets ?? [] }
        }
        try mergeAccount(user: view?.TokenUser)
        try mergeBound(.knownHosts, \.KnownHosts, isStored: stored.KnownHosts != nil)
        try mergeBound(.caFile, \.Authorities, isStored: stored.Authorities != nil)
    }

    private var keepsURL: Bool { stored.URL == settings.URL }

    private mutating func merged<Value>(
        _ setting: SourceSetting, _ given: Value?, _ former: Value?, text: (Value) -> String
    ) throws -> Value? {
        if unset.contains(setting) {
            guard given == nil else {
                throw CommandFailure("\(setting.rawValue) is both given and named by --unset: leave one out")
            }
            return nil
        }
        if given == nil, let shown = former.map(text), !shown.isEmpty { kept.append("\(setting.rawValue): \(shown)") }
        return given ?? former
    }

    private mutating func merge<Value>(
        _ setting: SourceSetting, _ field: WritableKeyPath<SourceSettings, Value?>, text: (Value) -> String
    ) throws {
        let value = try merged(setting, settings[keyPath: field], stored[keyPath: field], text: text)
        settings[keyPath: field] = value
    }

    private mutating func mergeVariables(removing removed: [String]) throws {
        var variables = settings.Variables ?? [:]
        if let both = removed.first(where: { variables[$0] != nil }) {
            throw CommandFailure("\(both) is named by both --env and --env-rm: leave one out")
        }
        let former = unset.contains(.env) ? [:] : stored.Variables ?? [:]
        for (name, value) in former.sorted(by: { $0.key < $1.key })
        where variables[name] == nil && !removed.contains(name) {
            variables[name] = value
            var shown = FieldChange(field: "environment.\(name)", old: nil, new: value)
            shown.hideSecret()
            kept.append("env: \(name)=\(shown.new ?? "")")
        }
        settings.Variables = variables
    }

    /// - Parameter pairs: `KEY=VALUE`, or `KEY` for a copy of the stack's own value.
    package mutating func mergePreviewVariables(
        _ pairs: [String], removing removed: [String], ofStack own: [String: String]
    )
        throws
    {
        var variables: [String: String] = [:]
        for pair in pairs {
            let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            guard !parts[0].isEmpty,
                let value = parts.count == 2 ? parts[1] : settings.Variables?[parts[0]] ?? own[parts[0]]
            else {
                throw CommandFailure(
                    "--preview-env: the stack has no variable \(parts[0].debugDescription) to copy: write KEY=VALUE")
            }
            guard !removed.contains(parts[0]) else {
                throw CommandFailure("\(parts[0]) is named by both --preview-env and --preview-env-rm: leave one out")
            }
            variables[parts[0]] = value
        }
        if !unset.contains(.previewEnv), settings.Previews?.isEmpty == false {
            let former = (stored.PreviewVariables ?? [:]).filter {
                variables[$0.key] == nil && !removed.contains($0.key)
            }
            if !former.isEmpty { kept.append("preview-env: " + former.keys.sorted().joined(separator: ", ")) }
            variables.merge(former) { given, _ in given }
        }
        if !variables.isEmpty || stored.PreviewVariables != nil { settings.PreviewVariables = variables }
    }

    /// - Parameter user: see `SourceView.TokenUser`.
    private mutating func mergeAccount(user: String?) throws {
        let hasToken = user?.isEmpty == false
        try mergeBound(.token, \.Token, isStored: hasToken)
        let former = hasToken && keepsURL && settings.Token != "" ? user : nil
        let name = try merged(.username, settings.Username, former) { $0 }
        settings.Username = name ?? former.map { _ in SourceSettings.usualUsername }
    }

    /// Merges a setting that is bound to the URL. The daemon keeps it if it is omitted, and removes it if it is empty.
    private mutating func mergeBound(
        _ setting: SourceSetting, _ field: WritableKeyPath<SourceSettings, String?>, isStored: Bool
    ) throws {
        let value = try merged(setting, settings[keyPath: field], isStored && keepsURL ? "as stored" : nil) { $0 }
        guard isStored, value == nil else { return }
        if keepsURL { settings[keyPath: field] = "" } else { dropped.append(setting) }
    }

    /// A URL without its account, path and query, which hold the secret of a chat's webhook.
    private static func server(of url: String) -> String {
        guard let start = url.firstRange(of: "://")?.upperBound else { return "" }
        let host = url[start...].prefix { !"/?#".contains($0) }.split(separator: "@").last ?? ""
        return "\(url[..<start])\(host)/…"
    }
}
