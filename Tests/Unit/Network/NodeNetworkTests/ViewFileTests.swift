import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Testing

@testable import NodeNetwork

@Suite struct ViewFileTests {
    @Test func `A failed write removes the outdated view file and is retried`() throws {
        var template = Array("/tmp/swarm-view-XXXXXX".utf8CString)
        let folder = String(cString: try #require(mkdtemp(&template)))
        defer { try? File.removeTree(folder) }
        let path = folder + "/view"
        var file = ViewFile(path: path)
        #expect(file.read() == nil)
        file.keep(StoredView.encode(Example.view))
        #expect(file.read() == Example.view && file.difference == nil)

        // Make creating the temporary file fail, as on a full disk.
        try File.createFolders(path + ".new")
        var later = Example.view
        later.endpoints.removeAll()
        file.keep(StoredView.encode(later))
        #expect(file.read() == nil)
        #expect(file.difference?.contains(path) == true)
        file.repair()
        #expect(file.read() == nil && file.difference != nil)

        try File.removeTree(path + ".new")
        file.repair()
        #expect(file.read() == later && file.difference == nil)
        try file.remove()
        #expect(!File.exists(path))
    }
}
