public import Primitives

/// A container's request for devices that a node's files of the Container Device Interface (CDI) describe, such as GPUs.
/// A request reserves nothing: any number of containers share a device.
public struct DeviceRequest: Hashable, Sendable {
    public enum Choice: Hashable, Sendable {
        /// The device `all`, or else each one of the kind.
        case all
        /// The devices `0` to `count - 1`.
        case first(count: UInt32)
        case named([String])
        /// `runtime: nvidia`: those that the container's or its image's ``DeviceRequest/visibleVariable`` names.
        case visible
    }

    /// `VENDOR/CLASS`; empty for the first of ``gpuKinds`` that the node has.
    public var kind: String
    public var choice: Choice

    public static let nvidiaKind: String = "nvidia.com/gpu"
    public static let amdKind: String = "amd.com/gpu"
    public static let gpuKinds: [String] = [nvidiaKind, amdKind]
    public static let visibleVariable: String = "NVIDIA_VISIBLE_DEVICES"
    /// The name of the runtime that stands for ``ofRuntime``.
    public static let runtimeName: String = "nvidia"
    public static let ofRuntime: DeviceRequest = DeviceRequest(kind: nvidiaKind, choice: .visible)
    /// The most devices that a request may count, and that a node reports.
    public static let maximumCount: Int = 1024
    /// The most broken files that a node reports, and the most characters about each.
    public static let maximumFaults: Int = 16
    public static let textCharacters: Int = 512
    /// The driver of requests by qualified names.
    public static let qualifiedDriver: String = "cdi"
    private static let kindsOfDrivers: [String: String] = ["": "", "nvidia": nvidiaKind, "amd": amdKind]
    /// They choose nothing: a container gets all of the driver's libraries.
    private static let gpuCapabilities: Set<String> = [
        "gpu", "nvidia", "compute", "compat32", "graphics", "utility", "video", "display",
    ]
    private static let allName: String = "all"
    private static let namesInRemedy: Int = 12

    public init(kind: String, choice: Choice) {
        self.kind = kind
        self.choice = choice
    }

    /// Reads `VENDOR/CLASS=NAME`; nil for other texts, such as a path.
    public init?(qualifiedName text: String) {
        let parts: [Substring] = text.split(separator: "=", omittingEmptySubsequences: false)
        guard parts.count == 2, Self.isWord(parts[1], with: "_-.:") else { return nil }
        let words: [Substring] = parts[0].split(separator: "/", omittingEmptySubsequences: false)
        guard words.count == 2, words.allSatisfy({ Self.isWord($0, with: "_-.") }) else { return nil }
        self.init(kind: String(parts[0]), choice: .named([String(parts[1])]))
    }

    private static func isWord(_ text: Substring, with others: String) -> Bool {
        !text.isEmpty && text.utf8.allSatisfy { $0.isLetterOrDigit || others.utf8.contains($0) }
    }

    /// Translates a request as Docker's API and compose files write it.
    ///
    /// - Parameter count: nil or -1 for all. Ids win over it.
    /// - Returns: nothing for a count of 0, and one request for each qualified name.
    /// - Throws: ``Failure`` with code `invalidArgument`.
    public static func all(driver: String, count: Int?, ids: [String]) throws(Failure) -> [DeviceRequest] {
        guard let kind = driver == qualifiedDriver ? "" : kindsOfDrivers[driver] else {
            throw Failure(
                .invalidArgument, "could not select device driver \"\(driver)\": use nvidia, amd or cdi")
        }
        let qualified: [DeviceRequest] = ids.compactMap(DeviceRequest.init(qualifiedName:))
        let plain: [String] = ids.filter { DeviceRequest(qualifiedName: $0) == nil }
        if driver == qualifiedDriver, !plain.isEmpty || ids.isEmpty {
            throw Failure(.invalidArgument, "the driver cdi needs device ids such as \(nvidiaKind)=0")
        }
        if let id = plain.first(where: { !isWord($0[...], with: "_-.:") }) {
            throw Failure(
                .invalidArgument,
                "\(id.debugDescription) is not the id of a device: list each by itself, as 0, GPU-5e1f or \(nvidiaKind)=0"
            )
        }
        if !plain.isEmpty { return [DeviceRequest(kind: kind, choice: .named(plain))] + qualified }
        if !qualified.isEmpty || count == 0 { return qualified }
        guard let count, count != -1 else { return [DeviceRequest(kind: kind, choice: .all)] }
        guard (1...maximumCount).contains(count) else {
            throw Failure(.invalidArgument, "the count \(count) is neither all nor between 0 and \(maximumCount)")
        }
        return [DeviceRequest(kind: kind, choice: .first(count: UInt32(count)))]
    }

    /// The inverse of ``all(driver:count:ids:)``; nil for ``ofRuntime``.
    public var written: (driver: String, count: Int?, ids: [String])? {
        let driver: String = Self.kindsOfDrivers.first { $0.value == kind }?.key ?? Self.qualifiedDriver
        switch choice {
        case .all: return (driver, -1, [])
        case .first(let count): return (driver, Int(count), [])
        case .named(let names) where kind.isEmpty || names.count > 1: return (driver, nil, names)
        case .named(let names): return (Self.qualifiedDriver, nil, names.map { "\(kind)=\($0)" })
        case .visible: return nil
        }
    }

    /// Whether a request with this driver and these capabilities is one for GPUs or CDI devices.
    public static func isMeant(driver: String, capabilities: [String]) -> Bool {
        !driver.isEmpty || capabilities.contains(where: gpuCapabilities.contains)
    }

    /// Replaces ``Choice/visible`` by the variable's value.
    ///
    /// - Parameter value: nil if the variable is unset.
    /// - Returns: nil if the value asks for no device.
    public func settled(byVisible value: String?) -> DeviceRequest? {
        guard choice == .visible else { return self }
        let names: [String] = (value ?? "").split(separator: ",").map { name in
            let plain: Substring = name.drop(while: \.isWhitespace).prefix { !$0.isWhitespace }
            return String(plain.hasPrefix(kind + "=") ? plain.dropFirst(kind.count + 1) : plain)
        }
        if names.isEmpty || names == ["void"] || names == ["none"] { return nil }
        return DeviceRequest(kind: kind, choice: names.contains(Self.allName) ? .all : .named(names))
    }

    /// The request's kind on a node with these qualified names.
    public func kind(among offered: [String]) -> String {
        guard kind.isEmpty else { return kind }
        return Self.gpuKinds.first { kind in offered.contains { $0.hasPrefix(kind + "=") } } ?? Self.nvidiaKind
    }

    /// The qualified names that a node with these must have. ``Choice/visible`` counts as ``Choice/all``.
    public func names(among offered: [String]) -> [String] {
        let prefix: String = kind(among: offered) + "="
        switch choice {
        case .first(let count): return (0..<min(Int(count), Self.maximumCount)).map { "\(prefix)\($0)" }
        case .named(let names): return names.map { prefix + $0 }
        case .all, .visible:
            let each: [String] = offered.filter { $0.hasPrefix(prefix) }
            return each.isEmpty || each.contains(prefix + Self.allName) ? [prefix + Self.allName] : each
        }
    }

    /// The remedy for a node that lacks the device with this qualified name, and has the others.
    public static func remedy(forMissing name: String, among offered: [String]) -> String {
        let kind: Substring = name.prefix { $0 != "=" }
        let others: [String] = offered.filter { $0.hasPrefix(kind + "=") }
        if !others.isEmpty { return "the known ones are " + others.prefix(namesInRemedy).joined(separator: ", ") }
        guard kind == nvidiaKind else { return "put its vendor's CDI file into /etc/cdi" }
        return "install NVIDIA's driver and nvidia-container-toolkit. If they are installed, run systemctl restart "
            + "nvidia-cdi-refresh, or with a toolkit before 1.18, nvidia-ctk cdi generate --output=/etc/cdi/nvidia.yaml"
    }
}

extension [DeviceRequest] {
    /// Adds the request of `runtime: nvidia`, which has an effect only where there is no other for a GPU.
    public mutating func addRuntime() {
        if !contains(where: { $0.kind.isEmpty || $0.kind == DeviceRequest.nvidiaKind }) { append(.ofRuntime) }
    }

    /// The first qualified name that a node with these lacks.
    public func firstMissing(among offered: [String]) -> String? {
        lazy.flatMap { $0.names(among: offered) }.first { !offered.contains($0) }
    }
}

extension ContainerSpec {
    /// The requests that the container's node must be able to serve. Only the node knows the image's variables.
    public var neededDevices: [DeviceRequest] {
        guard hasHostSettings, !host.deviceRequests.isEmpty else { return [] }
        let prefix: String = DeviceRequest.visibleVariable + "="
        guard let entry = environment.last(where: { $0.hasPrefix(prefix) }), !entry.contains("{{") else {
            return host.deviceRequests
        }
        return host.deviceRequests.compactMap { $0.settled(byVisible: String(entry.dropFirst(prefix.count))) }
    }
}

extension Node {
    /// The first device of these requests that the node lacked at its last report.
    public func missingDevice(of requests: [DeviceRequest]) -> String? {
        requests.isEmpty ? nil : requests.firstMissing(among: description?.deviceNames ?? [])
    }
}

extension DeviceRequest: StructMessage {
    public static let blank: DeviceRequest = DeviceRequest(kind: "", choice: .all)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        var count: UInt32 = 0
        var names: [String] = []
        var isByVariable: Bool = false
        switch choice {
        case .all: break
        case .first(let number): count = number
        case .named(let list): names = list
        case .visible: isByVariable = true
        }
        try coder.field(1, "kind", &kind)
        try coder.field(2, "count", &count)
        try coder.list(3, "names", &names)
        try coder.field(4, "is_by_variable", &isByVariable)
        if isByVariable {
            choice = .visible
        } else if !names.isEmpty {
            choice = .named(names)
        } else {
            choice = count == 0 ? .all : .first(count: count)
        }
    }
}
