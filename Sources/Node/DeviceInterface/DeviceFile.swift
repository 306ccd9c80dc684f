import Primitives

/// A file of the Container Device Interface (CDI), in which a vendor's tool describes the devices of one kind.
struct DeviceFile: Hashable, Sendable {
    struct Device: Hashable, Sendable {
        /// Qualified: `nvidia.com/gpu=0`.
        var name: String
        /// A defect of one device leaves the others usable.
        var edits: Result<ContainerEdits, FileDefect>
    }

    /// The edits that a container gets once, with any of the devices.
    var common: ContainerEdits
    var devices: [Device]

    /// The specification's versions that are read, as major and minor numbers. Their patch releases change no file.
    private static let versions: Set<String> = ["0.3", "0.4", "0.5", "0.6", "0.7", "0.8", "1.0", "1.1", "1.2"]

    init(_ bytes: [UInt8]) throws(FileDefect) {
        let root: FileValue = try FileValue.root(of: bytes)
        // The version comes first, because it explains a key that is unknown.
        let version: FileValue = try root.required("cdiVersion")
        let numbers: [Substring] = try version.text().drop { $0 == "v" }.split(separator: ".")
        guard numbers.count == 3, Self.versions.contains(numbers.prefix(2).joined(separator: ".")) else {
            throw version.defect("is \(try version.text()), and swarmd reads 0.3.0 to 1.2.0")
        }
        try root.check(keys: ["cdiVersion", "kind", "annotations", "devices", "containerEdits"])
        let kind: String = try root.required("kind").text()
        let parts: [Substring] = kind.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 2, parts.allSatisfy({ Self.isName($0, with: "-_.") }) else {
            throw try root.required("kind").defect("must be VENDOR/CLASS, such as nvidia.com/gpu")
        }
        common = try root["containerEdits"]?.edits() ?? ContainerEdits()
        devices = try root.list("devices") { (item) throws(FileDefect) in try Self.device(item, of: kind) }
        if devices.isEmpty { throw FileDefect("it has no devices") }
    }

    private static func device(_ value: FileValue, of kind: String) throws(FileDefect) -> Device {
        let name: String = try value.required("name").text()
        let qualified: String = "\(kind)=\(name)"
        guard isName(name[...], with: "-_.:"), qualified.utf8.count <= DeviceFileLimits.nameBytes else {
            let limit: Int = DeviceFileLimits.nameBytes
            throw value.defect(
                "needs a name of letters, digits and -_.: with at most \(limit) bytes, the kind included")
        }
        let edits: Result<ContainerEdits, FileDefect> = Result { () throws(FileDefect) in
            try value.check(keys: ["name", "annotations", "containerEdits"])
            return try value["containerEdits"]?.edits() ?? ContainerEdits()
        }
        return Device(name: qualified, edits: edits)
    }

    /// Letters and digits, with these marks between them.
    private static func isName(_ text: Substring, with marks: String) -> Bool {
        guard let first = text.utf8.first, let last = text.utf8.last else { return false }
        return first.isLetterOrDigit && last.isLetterOrDigit
            && text.utf8.allSatisfy { $0.isLetterOrDigit || marks.utf8.contains($0) }
    }
}
