public import Primitives

/// The devices that a node's CDI files describe.
public struct DeviceCatalog: Sendable {
    /// Why a file, or a device in it, cannot be used.
    public struct Fault: Hashable, Sendable, CustomStringConvertible {
        var path: String
        var reason: String

        public var description: String { "\(path): \(reason)" }
    }

    /// The files of one folder, sorted by path.
    typealias Folder = [(path: String, file: Result<DeviceFile, FileDefect>)]

    private struct Entry {
        var path: String
        var common: ContainerEdits
        var own: Result<ContainerEdits, FileDefect>
    }

    private var entries: [String: Entry] = [:]
    /// In the order of the folders and their files.
    public private(set) var faults: [Fault] = []

    /// - Parameter folders: a name in a later one replaces that in an earlier one, even if it is unusable there.
    init(_ folders: [Folder]) {
        for folder in folders { entries.merge(read(folder)) { _, later in later } }
    }

    private mutating func read(_ folder: Folder) -> [String: Entry] {
        var found: [String: Entry] = [:]
        for (path, result) in folder {
            switch result {
            case .failure(let defect): faults.append(Fault(path: path, reason: defect.reason))
            case .success(let file):
                var reasons: [String] = []
                for device in file.devices {
                    var own: Result<ContainerEdits, FileDefect> = device.edits
                    if let other = found[device.name] { own = .failure(FileDefect("it is also in \(other.path)")) }
                    if case .failure(let defect) = own { reasons.append("\(device.name): \(defect.reason)") }
                    found[device.name] = Entry(path: path, common: file.common, own: own)
                }
                // A file's devices mostly share their defect.
                if let reason = reasons.first { faults.append(Fault(path: path, reason: reason)) }
            }
        }
        return found
    }

    /// The qualified names of the usable devices, sorted.
    public var names: [String] { entries.filter { (try? $0.value.own.get()) != nil }.keys.sorted() }

    /// Merges the edits of devices: those that a file has for all its devices, once, and then each device's own.
    public func edits(for names: [String]) throws(Failure) -> ContainerEdits {
        var merged: ContainerEdits = ContainerEdits()
        var files: Set<String> = []
        for name in names where !merged.names.contains(name) {
            guard let entry = entries[name], case .success(let own) = entry.own else {
                throw Failure(.failedPrecondition, "this node has no usable CDI device \(name)")
            }
            if files.insert(entry.path).inserted { merged.add(entry.common) }
            merged.add(own)
            merged.names.append(name)
        }
        return merged
    }
}
