import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Testing

@Suite struct StorageTests {
    private func hasEmptyStorage(_ kind: LaunchMount.Kind, at target: String = "/data", isReadOnly: Bool = false)
        -> Bool
    {
        var configuration = ContainerConfiguration(id: "x", layers: [], arguments: [])
        configuration.mounts = [LaunchMount(kind, target: target, isReadOnly: isReadOnly)]
        return configuration.hasEmptyStorage
    }

    @Test func anEmptyWritableMountIsDetected() throws {
        let folder = "/tmp/storage-\(getpid())"
        defer { try? File.removeTree(folder) }
        try File.createFolders(folder + "/new/lost+found")
        try File.createFolders(folder + "/used/base")
        func bind(_ path: String) -> LaunchMount.Kind {
            .bind(source: "\(folder)/\(path)", propagation: .private, isRecursive: true)
        }
        #expect(hasEmptyStorage(bind("new")) && hasEmptyStorage(.part(of: folder, path: "new")))
        #expect(hasEmptyStorage(.tmpfs(sizeBytes: 0, mode: 0o700), at: "/var/lib/postgresql/data"))
        #expect(!hasEmptyStorage(bind("used")) && !hasEmptyStorage(.part(of: folder, path: "used")))
        #expect(!hasEmptyStorage(bind("new"), isReadOnly: true), "nobody sets up anything there")
        #expect(!hasEmptyStorage(bind("missing")))
        #expect(!hasEmptyStorage(.tmpfs(sizeBytes: 0, mode: 0o1777), at: "/tmp"))
    }
}
