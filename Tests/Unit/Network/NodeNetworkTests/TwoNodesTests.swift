import Glibc
import LinuxSystem
import Testing

/// Runs nodes in their own namespaces, so the host is not changed. Needs root.
@Suite struct TwoNodesTests {
    /// Built executables are in the test bundle's directory.
    private static func program() -> String? {
        guard let bundle = CurrentProcess.program, let end = bundle.lastIndex(of: "/") else { return nil }
        let path = String(bundle[..<end]) + "/network-node"
        return File.exists(path) ? path : nil
    }

    @Test(.enabled(if: getuid() == 0 && program() != nil, "needs root"))
    func `Containers of two nodes talk, find names and answer published ports`() throws { try run("two-nodes.py") }

    @Test(.enabled(if: getuid() == 0 && program() != nil, "needs root"))
    func `Plain containers talk without a cluster, while one comes and goes, and leave nothing behind`() throws {
        try run("one-node.py")
    }

    private func run(_ name: String) throws {
        let program = try #require(Self.program())
        let script = "Tests/Unit/Network/NodeNetworkTests/" + name
        let command =
            "exec unshare --mount --net --pid --fork --kill-child --mount-proc python3 '\(script)' '\(program)' 2>&1"
        let pipe = try #require(popen(command, "r"))
        var output = ""
        var buffer = [CChar](repeating: 0, count: 4_096)
        while fgets(&buffer, Int32(buffer.count), pipe) != nil {
            output += String(decoding: buffer.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
        }
        let status = pclose(pipe)
        #expect(status == 0, "\(output)")
    }
}
