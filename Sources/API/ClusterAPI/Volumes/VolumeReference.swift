import ClusterModel
import ClusterState
import EngineCore
import Primitives
import Problems
import Recovering

extension VolumeReference {
    init(_ text: String, in tables: ClusterTables) throws {
        // The backups of a bind have its path as their name.
        let slash = text.hasPrefix("/") ? nil : text.firstIndex(of: "/")
        let name = slash.map { String(text[$0...].dropFirst()) } ?? text
        let node = try slash.map { try Lookup.node(String(text[..<$0]), in: tables) }
        self.init(text, name: name, node: node, in: tables)
        if node == nil, holders.count > 1 {
            let names = holders.map { "\(tables.shownName(of: $0.id))/\(name)" }.sorted().joined(separator: ", ")
            throw Failure(.invalidArgument, "several nodes have a volume \(name): write one of \(names)")
        }
    }
}
