import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Testing

extension ContainerLaneTests {
    /// How mounts interact with each other, with symlinks in the image, and with the runtime's own mounts.
    @Suite(.serialized) struct Mounts {
        /// A folder of the node with a file `text` that contains its name.
        private func folder(_ name: String, _ fixture: Fixture) throws -> String {
            let folder = "\(fixture.folder)/\(name)"
            try File.createFolders(folder)
            try File.open(folder + "/text", O_WRONLY | O_CREAT | O_TRUNC).write(all: Array("\(name)\n".utf8))
            return folder
        }

        private func bind(_ source: String, _ target: String, isRecursive: Bool = true) -> LaunchMount {
            LaunchMount(.bind(source: source, propagation: .private, isRecursive: isRecursive), target: target)
        }

        /// For example, an image's `VOLUME /var/run/db` would hide the data that the user mounts at /run/db.
        @Test func anImageVolumeYieldsToAUserMountAtItsSymlinkTarget() async throws {
            let fixture = try Fixture("yielding")
            try File.createFolders(fixture.folder + "/image/var")
            if symlink("/run", fixture.folder + "/image/var/run") == -1 { #expect(Errno.current == .exists) }
            var volume = bind(try folder("new", fixture), "/var/run/db")
            volume.yields = true
            let own = bind(try folder("own", fixture), "/run/db")
            let (record, output) = try await fixture.run("yielding", "cat /var/run/db/text") { [volume] in
                $0.mounts = [volume, own]
            }
            #expect(output == "own\n", "\(record)")
            let (alone, text) = try await fixture.run("alone", "cat /run/db/text") { [volume] in $0.mounts = [volume] }
            #expect(text == "new\n", "\(alone)")
        }

        @Test func submountsOfABindFollowItsRecursiveAndReadOnlyOptions() async throws {
            let fixture = try Fixture("below")
            let folder = try folder("data", fixture)
            try File.createFolders(folder + "/disk")
            try MountTree.add("tmpfs", at: folder + "/disk", fileSystem: "tmpfs", [], data: "")
            let script =
                "touch /m/disk/a 2>/dev/null && echo disk; touch /m/a 2>/dev/null && echo folder; "
                + "grep -c ' /m' /proc/mounts"
            var mount = bind(folder, "/m")
            func run(_ id: String) async throws -> String {
                try await fixture.run(id, script) { [mount] in $0.mounts = [mount] }.output
            }
            #expect(try await run("open") == "disk\nfolder\n2\n")
            mount.isReadOnly = true
            #expect(try await run("closed") == "2\n")
            mount.hasWritableMounts = true
            #expect(try await run("half") == "disk\n2\n")
            mount = bind(folder, "/m", isRecursive: false)
            #expect(try await run("alone") == "disk\nfolder\n1\n")
            try MountTree.detach(folder + "/disk")
        }

        /// lxcfs replaces these files so that programs see the container's own limits.
        @Test func procFilesSuchAsMeminfoCanBeBindMounted() async throws {
            let fixture = try Fixture("figures")
            let file = try folder("figures", fixture) + "/text"
            let (record, output) = try await fixture.run(
                "figures", "cat /proc/meminfo; touch /proc/sys/kernel/hostname"
            ) {
                $0.mounts = [bind(file, "/proc/meminfo"), bind(file, "/proc/sys/kernel/ns_last_pid")]
            }
            #expect(output.hasPrefix("figures\n") && output.contains("ead-only"), "\(output) \(record)")
        }

        /// Programs that watch for hot-plugged disks and USB devices need the node's /dev.
        @Test func aContainerCanHaveTheNodesDevices() async throws {
            let fixture = try Fixture("devices")
            let (record, output) = try await fixture.run(
                "devices", "stat -c %d /dev; echo lost >/dev/null; ls -d /dev/shm"
            ) { $0.mounts = [bind("/dev", "/dev")] }
            var status = stat()
            #expect(stat("/dev", &status) == 0)
            #expect(output == "\(status.st_dev)\n/dev/shm\n", "\(record)")
        }
    }
}
