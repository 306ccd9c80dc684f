import Glibc
import Testing

@testable import LinuxSystem

@Suite struct OwnDescriptorsTests {
    private func opened() -> Int32 { open("/dev/null", O_RDONLY) }

    @Test func newDescriptorsAreLowHoweverManyTheProcessHas() throws {
        let many = (0..<100).map { _ in opened() }
        defer { for descriptor in many { close(descriptor) } }
        let inside = try SystemThread.runWithOwnDescriptors(name: "apart") { opened() }
        #expect(inside == 3)
        // The process's descriptors are still open.
        #expect(many.allSatisfy { fcntl($0, F_GETFD) >= 0 })
    }
}
