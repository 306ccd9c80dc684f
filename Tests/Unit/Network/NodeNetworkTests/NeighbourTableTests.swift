import Glibc
import LinuxSystem
import Testing

@testable import NodeNetwork

@Suite struct NeighbourTableTests {
    @Test func `Limits that are too low for containers are raised, and higher ones stay`() throws {
        var template = Array("/tmp/neighbours-XXXXXX\0".utf8CString)
        let folder = String(cString: try #require(mkdtemp(&template)))
        defer { try? File.removeTree(folder) }
        // As on a machine without IPv6.
        let place = folder + "/ipv4/neigh/default"
        try File.createFolders(place)
        for (name, value) in [("gc_thresh1", "128\n"), ("gc_thresh3", "1048576\n")] {
            try File.replace("\(place)/\(name)", with: Array(value.utf8))
        }
        NeighbourTable.raise(in: folder)
        #expect(try File.readText(place + "/gc_thresh1").hasPrefix("8192"))
        #expect(try File.readText(place + "/gc_thresh3") == "1048576\n")
        #expect(try File.names(in: place) == ["gc_thresh1", "gc_thresh3"])
    }
}
