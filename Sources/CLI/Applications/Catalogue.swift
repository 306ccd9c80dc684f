import Compose
import Crypto
import DockerSchema
import FoundationEssentials
import GitDeploying
import Glibc
import LinuxSystem
import Primitives
package import StackClient
import SwarmClient

/// A folder of templates in Dokploy's format: `blueprints/NAME/{docker-compose.yml,template.toml,meta.json}`.
package struct Catalogue: Sendable {
    /// The content of `meta.json`.
    package struct Entry: Codable, Sendable {
        package var id, name, version, description: String?
        var tags: [String]?
        /// The project's pages by their kind, such as `website`, `docs` and `github`. Only web addresses are kept.
        var links: [String: String?]?
        /// They follow from the tags.
        package var categories: [String]?
    }

    /// Each release pins a commit, so that a later change of the repository reaches nobody unseen.
    static let usual = "https://github.com/Dokploy/templates#660342267aeb120ee9bb819b609ac0f511fb27df"

    /// The address or folder, without credentials.
    package let origin: String
    /// Set if these are the files of an earlier fetch.
    package private(set) var warning: String?
    /// They are a stranger's, so no link leads out of them.
    package let files: Checkout
    private var prefix: String { File.isDirectory(files.root + "/blueprints") ? "blueprints/" : "" }

    /// - Parameters:
    ///   - source: a folder, or the address of a git repository with an optional `#BRANCH`, `#TAG` or `#COMMIT`.
    ///   - refreshes: whether a branch that was fetched before is fetched again.
    package static func open(_ source: String? = nil, refreshes: Bool = true) async throws -> Catalogue {
        var variables = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }
        let source = source ?? variables["SWARM_CATALOGUE"] ?? usual
        if File.isDirectory(source) { return try Catalogue(origin: Checkout(source).root, files: Checkout(source)) }
        let url = String(source.prefix { $0 != "#" })
        let reference = url == source ? "HEAD" : String(source.dropFirst(url.count + 1))
        guard url.contains(":"), !reference.isEmpty, !reference.contains(where: ":*+".contains) else {
            throw CommandFailure("the catalogue \(source) is neither a folder nor an address such as https://HOST/PATH")
        }
        let roots = [
            variables["CACHE_DIRECTORY"], variables["XDG_CACHE_HOME"], variables["HOME"].map { $0 + "/.cache" },
        ]
        guard let root = roots.compactMap({ $0 }).first(where: { $0.hasPrefix("/") }) else {
            throw CommandFailure("there is no folder for the catalogue: set HOME or XDG_CACHE_HOME")
        }
        let cache =
            root + "/swarmctl/catalogues/" + Hexadecimal.text(of: SHA256.hash(data: Array(source.utf8)).prefix(8))
        let shown = url.replacing(/\/\/[^\/]*@/, with: "//")
        func opened(_ commit: String) throws -> Catalogue {
            try Catalogue(origin: "\(shown)#\(commit)", files: Checkout(cache + "/" + commit))
        }
        let known = try? File.readText(cache + "/current")
        if let known, !refreshes || GitSnapshot.isCommit(reference), let kept = try? opened(known) { return kept }
        variables["GIT_HTTP_LOW_SPEED_LIMIT"] = "1"
        variables["GIT_HTTP_LOW_SPEED_TIME"] = "\(AppLimits.silenceSeconds)"
        // A commit's folder appears whole, so commands may run side by side.
        let scratch = cache + "/fetch-" + UUID().uuidString
        defer { try? File.removeTree(scratch) }
        do {
            try File.createFolders(scratch, mode: 0o700)
            let commit = try await GitSnapshot.fetch(reference, from: url, to: scratch, environment: variables)
            _ = rename(scratch + "/files", cache + "/" + commit)
            try File.replace(scratch + "/current", with: Array(commit.utf8))
            _ = rename(scratch + "/current", cache + "/current")
            for name in try File.names(in: cache) where GitSnapshot.isCommit(name) && name != commit && name != known {
                try? File.removeTree(cache + "/" + name)
            }
            return try opened(commit)
        } catch {
            let cause =
                error is Errno ? "\(cache): \(error)" : CommandFailure.text(of: error).replacing(url, with: shown)
            guard let known, var former = try? opened(known) else {
                throw CommandFailure(
                    "cannot fetch the catalogue \(shown): \(cause)\nThe first use needs git and a network. Without "
                        + "them, copy the repository here, and name its folder with --catalogue or SWARM_CATALOGUE")
            }
            former.warning = "cannot fetch the catalogue \(shown), so this is the copy from before: \(cause)"
            return former
        }
    }

    /// The applications that have all the words in their names, tags or descriptions; matching names first.
    package func entries(matching words: [String] = []) throws -> [Entry] {
        let names = ((try? File.names(in: try files.resolve(prefix))) ?? []).filter(has).sorted()
        if names.isEmpty { throw CommandFailure("the catalogue \(origin) has no blueprints/NAME/template.toml") }
        func matches(_ texts: [String?]) -> Bool {
            let text = texts.compactMap { $0 }.joined(separator: " ").lowercased()
            return words.allSatisfy { text.contains($0.lowercased()) }
        }
        let found = names.map(entry).filter {
            matches([$0.id, $0.name, $0.description] + ($0.tags ?? []) + ($0.categories ?? []))
        }
        return found.filter { matches([$0.id, $0.name]) } + found.filter { !matches([$0.id, $0.name]) }
    }

    func has(_ id: String) -> Bool {
        id.utf8.first?.isLetterOrDigit == true && id.utf8.allSatisfy { $0.isLetterOrDigit || "-_.".utf8.contains($0) }
            && ["docker-compose.yml", "template.toml"].contains { (try? files.resolve("\(prefix)\(id)/\($0)")) != nil }
    }

    package func text(_ name: String, of id: String) throws -> String {
        do {
            let text = FileText.decoded(try files.bytes("\(prefix)\(id)/\(name)", limit: AppLimits.fileBytes))
            guard let text else { throw UnreadableFile.other("it is not UTF-8") }
            return text.replacing("\r\n", with: "\n")
        } catch { throw CommandFailure("\(name): \(error)") }
    }

    func entry(_ id: String) -> Entry {
        var entry = Entry()
        do { entry = try DockerJSON.decode(Entry.self, from: Array(try text("meta.json", of: id).utf8)) } catch {
            entry.description = "(no description: \(CommandFailure.text(of: error)))"
        }
        entry.id = id
        entry.categories = AppCategory.names(for: entry.tags ?? [])
        entry.links = entry.links?.filter { $0.value?.wholeMatch(of: /https?:\/\/[!-~]+/) != nil }
        return entry
    }

    /// The lines of the template's `instructions.md`; empty if it has none that can be read.
    func instructions(of id: String) -> [String] {
        let text: Substring = ((try? text("instructions.md", of: id)) ?? "").stripped
        return text.isEmpty ? [] : text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
    }

    /// The title and the copyright line of the file LICENSE.
    var licence: String {
        let text = String(decoding: (try? files.bytes("LICENSE", limit: AppLimits.fileBytes)) ?? [], as: UTF8.self)
        let lines = text.split(whereSeparator: \.isNewline).map(\.stripped)
        let named = lines.prefix(1) + lines.dropFirst().prefix(2).filter { $0.hasPrefix("Copyright") }
        return named.isEmpty ? "The catalogue states no licence" : named.joined(separator: ", ")
    }
}
