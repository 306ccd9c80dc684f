import DockerSchema
import EngineCore
import Primitives

/// The parameters of the routes for files.
extension Query {
    /// A path's names. `..` is resolved by the text, and never leads above the top.
    func filePath(_ parameter: String = "path") throws(Failure) -> [String] {
        let text: String = self[parameter] ?? "/"
        guard !text.utf8.contains(0) else { throw Failure(.invalidArgument, "\(parameter): a path has no null byte") }
        return text.fileNames
    }

    func pageLimit() throws(Failure) -> Int {
        guard let text = self["limit"] else { return FileLimits.usualPageEntries }
        guard let limit = Int(text), (1...FileLimits.pageEntries).contains(limit) else {
            throw Failure(.invalidArgument, "limit: give a number from 1 to \(FileLimits.pageEntries)")
        }
        return limit
    }

    func uploadOptions() throws(Failure) -> FileUploadOptions {
        var options = FileUploadOptions()
        options.isArchive = flag("archive")
        switch (self["replace"], self["version"]) {
        case (nil, nil), ("any", nil): options.replacement = .any
        case ("nothing", nil): options.replacement = .nothing
        case ("aside", nil) where options.isArchive: options.replacement = .aside
        case (nil, let version?): options.replacement = .version(version)
        default:
            throw Failure(
                .invalidArgument, "replace: give any, nothing or, for an archive, aside; or give only version")
        }
        if let text = self["mode"] {
            guard let mode = UInt32(text, radix: 8), mode <= 0o777, !options.isArchive else {
                throw Failure(.invalidArgument, "mode: give octal permissions up to 777, and none for an archive")
            }
            options.mode = mode
        }
        if let text = self["size"] {
            guard let bytes = Int64(text), bytes >= 0 else { throw Failure(.invalidArgument, "size: give bytes") }
            options.bytes = bytes
        }
        return options
    }
}

extension String {
    /// Like `pathNames`, but by bytes: a slash before a combining mark separates names too, as it does for the kernel.
    var fileNames: [String] {
        var names: [String] = []
        for bytes in utf8.split(separator: UInt8(ascii: "/")) {
            let name = String(decoding: bytes, as: UTF8.self)
            if name == ".." { _ = names.popLast() } else if name != "." { names.append(name) }
        }
        return names
    }
}

extension [String] {
    var pathText: String { "/" + joined(separator: "/") }
}
