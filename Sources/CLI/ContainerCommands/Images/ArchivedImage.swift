// swift-format-ignore-file: AlwaysUseLowerCamelCase

import Archives
import DockerSchema
import ImageContents
import Primitives
import SwarmClient

/// The images in a file that `image save` or `docker save` wrote, or in an archive of the OCI layout; plain or compressed with gzip.
///
/// The file is read twice, because the manifests may come after the layers.
struct ArchivedImage {
    /// An image as listed in the archive's manifests, with paths inside the archive.
    private struct Entry {
        var names: [String]
        var config: String
        var layers: [String]
        var platform: String

        var title: String { (names.first ?? config) + " (\(platform))" }
    }

    private struct DockerEntry: Decodable {
        var Config: String
        var RepoTags: [String]?
        var Layers: [String]?
    }

    private struct Descriptor: Decodable {
        var digest: String
        var annotations: [String: String]?
        var path: String { "blobs/" + digest.replacing(":", with: "/") }
    }

    /// An index or a manifest.
    private struct Manifest: Decodable {
        var manifests: [Descriptor]?
        var config: Descriptor?
        var layers: [Descriptor]?
    }

    private struct Config: Decodable {
        struct Step: Decodable {
            var created_by: String?
            var comment: String?
            var empty_layer: Bool?
        }

        var architecture: String?
        var os: String?
        var history: [Step]?
    }

    private let path: String
    /// Small JSON members, which may be manifests, and the targets of links.
    private var documents: [String: [UInt8]] = [:]
    private var links: [String: String] = [:]

    init(path: String) throws {
        self.path = path
        let members = try ArchiveMembers(path: path)
        while let entry = try members.next() {
            let name = ArchivedImage.name(entry.path)
            switch entry.kind {
            case .link(let target), .hardLink(let target):
                links[name] = ArchivedImage.resolve(target, of: name, entry.kind)
            case .file where entry.sizeBytes <= CommandLimits.archiveDocumentBytes:
                guard let first = try members.content(), [UInt8(ascii: "{"), UInt8(ascii: "[")].contains(first.first)
                else {
                    continue
                }
                var document = first
                while let more = try members.content() { document += more }
                documents[name] = document
            default: continue
            }
        }
    }

    /// Normalizes a path by removing `./` and extra slashes.
    private static func name(_ path: String) -> String {
        path.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
    }

    /// A symbolic link's target is relative to its directory; a hard link's is relative to the archive's root.
    private static func resolve(_ target: String, of name: String, _ kind: TarEntry.Kind) -> String {
        guard case .link = kind else { return ArchivedImage.name(target) }
        var parts = target.hasPrefix("/") ? [] : name.split(separator: "/").dropLast().map(String.init)
        for part in target.split(separator: "/") where part != "." {
            if part == ".." { _ = parts.popLast() } else { parts.append(String(part)) }
        }
        return parts.joined(separator: "/")
    }

    // MARK: Listing the images

    private func document<Value: Decodable>(_ type: Value.Type, _ name: String) throws -> Value? {
        guard let bytes = documents[links[name] ?? name] else { return nil }
        do {
            return try DockerJSON.decode(type, from: bytes)
        } catch { throw CommandFailure("\(path): \(name) in it cannot be read: \(error.message)") }
    }

    private func entries() throws -> [Entry] {
        if let listed = try document([DockerEntry].self, "manifest.json") {
            return try listed.map {
                try entry($0.RepoTags ?? [], config: $0.Config, layers: $0.Layers ?? [])
            }
        }
        guard let index = try document(Manifest.self, "index.json") else {
            throw CommandFailure("\(path) is not an image archive: it contains neither manifest.json nor index.json")
        }
        return try (index.manifests ?? []).flatMap { try entries(behind: $0, names: []) }
    }

    private func entries(behind descriptor: Descriptor, names: [String]) throws -> [Entry] {
        let notes = descriptor.annotations ?? [:]
        let name = notes["io.containerd.image.name"] ?? notes["org.opencontainers.image.ref.name"]
        let names = names + [name].compactMap { $0 }
        // The archive need not contain all platforms of an index.
        guard let manifest = try document(Manifest.self, descriptor.path) else { return [] }
        if let inner = manifest.manifests { return try inner.flatMap { try entries(behind: $0, names: names) } }
        guard let config = manifest.config else { return [] }
        return [try entry(names, config: config.path, layers: (manifest.layers ?? []).map(\.path))]
    }

    private func entry(_ names: [String], config: String, layers: [String]) throws -> Entry {
        let found = try document(Config.self, config)
        return Entry(
            names: names, config: config, layers: layers.map { links[$0] ?? $0 },
            platform: "\(found?.os ?? "")/\(found?.architecture ?? "")")
    }

    private func choose(_ name: String?, _ platform: String?) throws -> Entry {
        var found = try entries().filter { $0.platform != "/" && !$0.platform.hasPrefix("unknown") }
        if let name { found = found.filter { $0.names.contains { $0 == name || $0.hasSuffix("/" + name) } } }
        if let platform {
            found = found.filter { platform.split(separator: "/").prefix(2).joined(separator: "/") == $0.platform }
        }
        guard let first = found.first else {
            throw CommandFailure(
                "the image is not in \(path), which contains " + (try entries().map(\.title).joined(separator: ", ")))
        }
        guard found.count == 1 || name != nil || platform != nil else {
            throw CommandFailure(
                "\(path) contains several images, choose one with --name or --platform: "
                    + found.map(\.title).joined(separator: ", "))
        }
        return first
    }

    // MARK: Contents of an image

    /// - Parameters:
    ///   - name: the image's name. If the archive has several images, this or `platform` is required.
    ///   - platform: `OS/ARCHITECTURE`.
    func contents(of name: String?, platform: String?) throws -> ImageContents {
        let entry = try choose(name, platform)
        var files: [String: [LayerFile]] = [:]
        let members = try ArchiveMembers(path: path)
        while let member = try members.next() {
            let place = ArchivedImage.name(member.path)
            guard case .file = member.kind, entry.layers.contains(place), files[place] == nil else { continue }
            files[place] = try ArchivedLayer.files(in: members, "\(path): \(place)")
        }
        var contents = ImageContents()
        try contents.add(
            .image(id: .init(escaping: entry.config), names: entry.names.map { PrintableText(escaping: $0) }))
        let steps = (try document(Config.self, entry.config)?.history ?? []).filter { !($0.empty_layer ?? false) }
        for (index, layer) in entry.layers.enumerated() {
            guard let files = files[layer] else { throw CommandFailure("\(path): layer \(layer) is missing") }
            let step = index < steps.count ? steps[index] : nil
            let command = [step?.created_by, step?.comment].compactMap { $0 }.first { !$0.isEmpty } ?? ""
            try contents.add(.layer(digest: .init(escaping: layer), command: .init(escaping: command)))
            for file in files { try contents.add(.file(file)) }
        }
        try contents.add(.end)
        return contents
    }
}
