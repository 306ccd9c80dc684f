import FoundationEssentials

/// A file of the dashboard's page: one in the folder `Page`, or of a library. The plugin `EmbedPage` embeds them.
public struct DashboardFile: Hashable, Sendable {
    public let name: String

    public static var all: [DashboardFile] { embeddedFiles.keys.sorted().compactMap(DashboardFile.init) }

    /// - Parameter name: empty for the page itself.
    public init?(_ name: String) {
        self.name = name.isEmpty ? "page.html" : name
        guard embeddedFiles[self.name] != nil else { return nil }
    }

    public var type: String {
        switch name.split(separator: ".").last {
        case "html": "text/html; charset=utf-8"
        case "js": "text/javascript; charset=utf-8"
        case "css": "text/css; charset=utf-8"
        case "svg": "image/svg+xml"
        default: "application/octet-stream"
        }
    }

    public var bytes: [UInt8] {
        guard let data = embeddedFiles[name].flatMap({ Data(base64Encoded: $0) }) else {
            preconditionFailure("\(name) is not embedded in Base64")
        }
        return Array(data)
    }
}
