import Testing

@testable import LinuxSystem

@Suite struct MountedFileTests {
    private func mounts(_ lines: String...) -> [MountInfo] {
        MountInfo.parse(lines.map { "\($0) - tmpfs none rw" }.joined(separator: "\n"))
    }

    @Test func aPathResolvesThroughItsTopmostMount() throws {
        let all = mounts(
            "20 1 8:1 / / rw", "21 20 0:30 / /run rw", "22 21 8:1 /srv/lab /run/swarm rw",
            "23 22 0:31 /n1 /run/swarm rw", "24 21 0:32 / /run/swarm.d rw")
        let socket = try #require(MountedFile(path: "/run/swarm/swarm.sock", in: all))
        #expect(socket.device == "0:31" && socket.root == "/n1/swarm.sock")
        let other = try #require(MountedFile(path: "/run/other.sock", in: all))
        #expect(other.device == "0:30" && other.root == "/other.sock")
        #expect(MountedFile(path: "/etc/x", in: all)?.root == "/etc/x")
    }

    @Test func mountsOfAFileThatWasRemovedAreFound() throws {
        let socket = try #require(MountedFile(path: "/run/s.sock", in: mounts("21 20 0:30 / /run rw")))
        let former = socket.staleMounts(
            in: mounts(
                "40 1 0:30 /s.sock//deleted /run/docker.sock ro,nosuid", "41 1 0:30 /s.sock /var/new.sock rw",
                "42 1 0:31 /s.sock//deleted /elsewhere rw", "43 1 0:30 /t.sock//deleted /another rw",
                "44 1 0:30 /s.sock//deleted /covered rw", "45 44 0:50 / /covered rw",
                "46 1 0:30 /s.sock//deleted /with\\040space rw"))
        #expect(former.map(\.mountPoint) == ["/run/docker.sock", "/with space"])
        #expect(former.map(\.isReadOnly) == [true, false])
    }
}
