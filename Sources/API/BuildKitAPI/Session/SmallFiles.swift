import FoundationEssentials
import Primitives

/// A few files from a client's directory, held in memory as text.
///
/// The client lists more than the named paths: also link targets, and the contents of a directory with such a name.
struct SmallFiles {
    private let wanted: [String]
    /// The files that can be requested, by path, with their number and listed size.
    private var listed: [String: (id: UInt32, size: Int64)] = [:]
    private var links: [String: String] = [:]
    private var count: UInt32 = 0
    /// Requested files that are not complete yet.
    private var open: [UInt32: String] = [:]
    private var contents: [String: Data] = [:]
    private var bytes = 0
    private var isListed = false

    init(_ paths: [String]) { wanted = paths }

    /// - Returns: the numbers of the files to request, and whether everything has arrived.
    mutating func take(_ packet: BuildKitPacket) throws(Failure) -> (requests: [UInt32], isComplete: Bool) {
        var requests: [UInt32] = []
        switch packet.kind {
        case .status where packet.hasStatus:
            guard count < BuildKitLimits.files else {
                throw Failure(.invalidArgument, "the client lists more than \(BuildKitLimits.files) files")
            }
            add(packet.status)
        case .status:
            isListed = true
            for path in Set(wanted.compactMap(resolved)) {
                if let file = listed[path] { open[file.id] = path }
            }
            requests = open.keys.sorted()
        case .data: try add(packet.data, of: packet.id)
        case .error: throw Failure(.invalidArgument, String(decoding: packet.data, as: UTF8.self))
        case .request, .end, .UNRECOGNIZED: break
        }
        return (requests, isListed && open.isEmpty)
    }

    private mutating func add(_ status: BuildKitFileStatus) {
        if !status.link.isEmpty {
            // A hard link's target is relative to the directory's root.
            let isName = status.mode & FileReception.Mode.kinds == 0
            links[status.path] = (isName ? "/" : "") + status.link
        } else if status.mode & FileReception.Mode.kinds == 0 {
            listed[status.path] = (count, status.size)
        }
        count += 1
    }

    private mutating func add(_ data: Data, of id: UInt32) throws(Failure) {
        guard let path = open[id] else { return }
        bytes += data.count
        guard bytes <= BuildKitLimits.textBytes else {
            throw Failure(
                .invalidArgument,
                "\(path) is too large: a Dockerfile and its ignore file may have \(BuildKitLimits.textBytes) bytes "
                    + "in total")
        }
        contents[path, default: Data()] += data
        guard data.isEmpty else { return }
        open[id] = nil
        if contents[path] == Data(), listed[path]?.size ?? 0 > 0 {
            throw Failure(.invalidArgument, "the client cannot read \(path): check the file's owner and permissions")
        }
    }

    /// Whether `path` is a link. That can explain a missing file: clients do not send link targets outside the
    /// directory.
    func isLink(_ path: String) -> Bool { links[path] != nil }

    /// nil if the file does not exist.
    func text(of path: String) -> String? {
        resolved(path).flatMap { contents[$0] }.map { String(decoding: $0, as: UTF8.self) }
    }

    private func resolved(_ path: String) -> String? { LinkedPath.resolve(path) { links[$0] } }
}

enum LinkedPath {
    private static let mostLinks = 40

    /// Resolves the links in a path without leaving the root directory. Returns nil for a link loop.
    ///
    /// - Parameter target: returns the target of the link at a path; nil for other files.
    static func resolve(_ path: String, _ target: (String) -> String?) -> String? {
        var rest = Array(path.split(separator: "/").reversed())
        var place: [Substring] = []
        var followed = 0
        while let name = rest.popLast() {
            switch name {
            case ".": continue
            case "..": _ = place.popLast()
            default:
                place.append(name)
                guard let link = target(place.joined(separator: "/")) else { continue }
                followed += 1
                guard followed <= mostLinks else { return nil }
                if link.hasPrefix("/") { place = [] } else { place.removeLast() }
                rest += link.split(separator: "/").reversed()
            }
        }
        return place.joined(separator: "/")
    }
}
