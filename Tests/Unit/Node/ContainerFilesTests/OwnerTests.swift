import Glibc
import ImageStore
import LinuxSystem
import Testing

@testable import ContainerFiles

@Suite struct OwnerTests {
    private let ids = IDRange(slot: 512)

    @Test func aRangeEndsWhereTheNextBegins() throws {
        let last = try ids.outer(IDRange.count - 1)
        #expect(last + 1 == IDRange(slot: 513).root)
        #expect(throws: Errno.self) { try ids.outer(IDRange.count) }
        #expect([0, last, last + 1].map(ids.inner) == [65534, IDRange.count - 1, 65534])
        #expect(IDRange(map: ids.map) == ids)
        #expect(IDRange(map: "0 0 4294967295") == nil)
    }

    @Test func idsInAttributesAreTranslatedBothWays() {
        let bits = [UInt8](repeating: 7, count: 16)
        let capability: [UInt8] = [1, 0, 0, 2] + bits
        let acl: [UInt8] = [2, 0, 0, 0, 1, 0, 6, 0, 255, 255, 255, 255, 2, 0, 4, 0, 33, 0, 0, 0]
        var entry = LayerEntry(path: [], kind: .file, mode: 0, owner: 5, group: 6, modified: timespec())
        entry.xattrs = [
            (Array("security.capability".utf8CString), capability), (Array("system.posix_acl_access".utf8CString), acl),
        ]
        entry.translateIDs { ids.root + $0 }
        let shifted: [[UInt8]] = [[1, 0, 0, 3] + bits + [0, 0, 0, 32], Array(acl.dropLast()) + [32]]
        #expect(entry.xattrs.map(\.value) == shifted)
        #expect(entry.owner == ids.root + 5)
        entry.translateIDs(ids.inner)
        #expect(entry.xattrs.map(\.value) == [capability, acl])
        #expect(entry.group == 6)
    }
}
