public import ClusterModel
public import Primitives

/// The mount that the `local` driver performs for a volume with Docker's options `type`, `device`, `o` and `size`.
public struct LocalVolumeMount: Hashable, Sendable {
    /// `nfs`, `cifs`, `tmpfs`, `ext4`; `none` for a bind.
    public var fileSystem: String
    public var device: String
    /// In the format of `mount -o`.
    public var options: String
    /// For tmpfs only.
    public var sizeBytes: UInt64?

    /// - Returns: nil if there is nothing to mount, because the volume is a plain directory.
    /// - Throws: ``Failure`` `invalidArgument`, naming the option.
    public init?(_ options: [String: String]) throws(Failure) {
        if let unknown = options.keys.sorted().first(where: { !LocalVolumeMount.names.contains($0) }) {
            throw LocalVolumeMount.refusal(
                "invalid option: \"\(unknown)\": the driver local takes \(LocalVolumeMount.names.joined(separator: ", "))"
            )
        }
        for (option, needed) in [("device", "type"), ("type", "device"), ("o", "device"), ("o", "type")]
        where options[option] != nil && options[needed] == nil {
            throw LocalVolumeMount.refusal("missing required option: \"\(needed)\", beside \"\(option)\"")
        }
        fileSystem = options["type"] ?? ""
        device = options["device"] ?? ""
        self.options = options["o"] ?? ""
        sizeBytes = try LocalVolumeMount.size(options["size"], fileSystem)
        if fileSystem.isEmpty && device.isEmpty {
            guard self.options.isEmpty else {
                throw LocalVolumeMount.refusal("the option \"o\" needs a type and a device")
            }
            return nil
        }
        guard !fileSystem.isEmpty, !device.isEmpty else {
            throw LocalVolumeMount.refusal("the options \"type\" and \"device\" must not be empty")
        }
        if fileSystem == "cifs", hasPort {
            throw LocalVolumeMount.refusal("port not allowed in the CIFS device \"\(device)\": write port=… in \"o\"")
        }
    }

    private static let names = ["type", "o", "device", "size"]

    private static func refusal(_ text: String) -> Failure { Failure(.invalidArgument, text) }

    /// - Throws: for a size that could not be enforced.
    private static func size(_ text: String?, _ fileSystem: String) throws(Failure) -> UInt64? {
        guard let text else { return nil }
        guard let bytes = UInt64(byteOption: text) else { throw refusal("size: \"\(text)\" is not a size such as 10g") }
        guard bytes > 0 else { return nil }
        guard fileSystem == "tmpfs" else {
            throw refusal(
                "size: a volume of type tmpfs alone has one; for a folder of a fixed size, make a file system of that size in a "
                    + "file and use it with type=ext4, o=loop and device=FILE")
        }
        return bytes
    }

    /// Whether the device has the form `//HOST:PORT/SHARE`.
    private var hasPort: Bool {
        let host = device.drop { $0 == "/" }.prefix { $0 != "/" }
        // Skip an IPv6 address in brackets.
        return (host.lastIndex(of: "]").map { host[$0...] } ?? host).contains(":")
    }
}

extension VolumeDefinition {
    /// Rejects options that no node could create a volume from. Plugins validate their own options.
    ///
    /// - Throws: ``Failure`` `invalidArgument`, naming the option.
    public func check() throws(Failure) {
        if driver.isEmpty { _ = try LocalVolumeMount(options) }
    }
}
