import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import VolumeStore
@testable import WorkerNode

@Suite struct BoundFileTests {
    /// `F_OFD_SETLK`, whose locks `F_GETLK` finds within one process too.
    private static let setLock: Int32 = 37

    @Test func onlyTheLockOfACommitDelaysTheRead() throws {
        let fixture = try Fixture()
        defer { withExtendedLifetime(fixture) {} }
        let source = BoundSource(name: "\(fixture.folder)/app.db")
        let file = SharedDescriptor(try File.open(source.name, O_RDWR | O_CREAT))
        defer { withExtendedLifetime(file) {} }
        // SQLite's locks: of a reader, of a transaction that has yet to write, and of a commit.
        let steps: [(Int32, Int, Int, FileActivity)] = [
            (F_RDLCK, 0x4000_0002, 510, .changing), (F_WRLCK, 0x4000_0001, 1, .changing),
            (F_WRLCK, 0x4000_0002, 510, .committing), (F_UNLCK, 0, 0, .changing),
        ]
        for (type, start, length, expected) in steps {
            var lock = flock()
            (lock.l_type, lock.l_start, lock.l_len) = (Int16(type), start, length)
            try checked(fcntl(file.descriptor.number, Self.setLock, &lock))
            #expect(try FileActivity(of: source) == expected)
        }
    }

    @Test(arguments: [false, true]) func aFileIsSwappedAndTakenBack(isDeleted: Bool) throws {
        let fixture = try Fixture()
        defer { withExtendedLifetime(fixture) {} }
        let path = "\(fixture.folder)/app.db".plainPath
        if !isDeleted { try fixture.write("new", to: path) }
        try fixture.write("old", to: path + ".restored")
        let restore = try FolderRestore(path, labels: FolderRestore.confinedLabels)
        try restore.swap(for: path + ".restored", keepingAs: path + ".before")
        #expect(try File.readText(path) == "old")
        try restore.swap(for: path + ".before", keepingAs: path + ".restored")
        #expect(try File.readText(path) == (isDeleted ? "" : "new"))
        try restore.discard(path + ".restored")
        #expect(!File.exists(path + ".restored"))
    }
}
