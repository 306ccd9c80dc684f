import ClusterModel
import ClusterState
import NodeExchange
import Primitives
import Testing

@testable import Recovering

@Suite struct SavedFilesTests {
    private func tree(of host: String, _ content: [UInt8], mode: UInt32 = 0o100640) -> BoundTree {
        var (tree, entry) = (BoundTree(), BoundTree.Entry())
        (entry.mode, entry.content) = (mode, content)
        (tree.hostname, tree.source, tree.entries) = (host, BoundSource(name: "/shop/app.db"), [entry])
        return tree
    }

    @Test func aNodeGetsNeitherANamesakeNorALink() throws {
        let world = try World(nodes: 1)
        var (files, item) = (SavedFiles(id: "a", time: world.now, lineage: 0), LostData())
        (item.name, item.hostname) = ("/shop/app.db", "n1")
        files.trees = [tree(of: "n2", [1]), tree(of: "n1", [1], mode: 0o120777)]
        #expect(files.backup(of: item, in: world.tables) == nil)
        files.trees.append(tree(of: "n1", [1, 2]))
        #expect(files.backup(of: item, in: world.tables)?.bytes == 2)
    }

    @Test func theHeaderShowsAWriteAheadLog() {
        let header = Array("SQLite format 3\0".utf8) + [16, 0]
        #expect(tree(of: "n1", header + [2, 2]).writeAheadLogFault != nil)
        #expect(tree(of: "n1", header + [1, 1]).writeAheadLogFault == nil)
        #expect(tree(of: "n1", header).writeAheadLogFault == nil)
        #expect(tree(of: "n1", [UInt8](repeating: 2, count: 20)).writeAheadLogFault == nil)
    }

    @Test func aLogLastsOnlyInAnotherBindOrVolume() {
        func bind(_ target: String) -> Mount {
            Mount(source: .bind(path: "/srv" + target, propagation: .rprivate, createsSource: false), target: target)
        }
        func targets(_ mounts: Mount...) -> [String] {
            var container = ContainerSpec(image: "app")
            container.mounts = mounts
            return container.bindsWithoutLastingNeighbors
        }
        var reader = bind("/data/app.db")
        reader.readOnly = true
        #expect(targets(bind("/data/app.db")) == ["/data/app.db"] && targets(reader).isEmpty)
        #expect(targets(bind("/data/app.db"), bind("/data")) == ["/data"])
        #expect(!targets(bind("/data/app.db"), bind("/data/app.db-wal")).contains("/data/app.db"))
    }
}
