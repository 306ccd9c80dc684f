import Glibc
import LinuxSystem
import Testing

struct CommandSpawnTests {
    @Test(arguments: [false, true]) func otherDescriptorsAreInheritedOnlyOnRequest(keepsOthers: Bool) throws {
        let null = try File.open("/dev/null", O_RDWR)
        let other = OwnedDescriptor(adopting: fcntl(null.number, F_DUPFD, 100))
        let pid = try ChildProcess.spawn(
            command: ["test", "-e", "/proc/self/fd/\(other.number)"],
            descriptors: [null.number, null.number, null.number], keepsOthers: keepsOthers)
        try other.close()
        #expect(try ChildProcess.wait(pid) == .exited(code: keepsOthers ? 0 : 1))
    }

    @Test func aMissingProgramIsAnError() {
        #expect(throws: Errno(ENOENT)) { try ChildProcess.spawn(command: ["/missing/program"], descriptors: []) }
    }
}
